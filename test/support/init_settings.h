// The parameters that "pgweir init" writes, from which every Pgweir of a test starts.
// test/core/init_test.cc keeps them equal to the program's output.
#pragma once

#include "test/support/pgweir.h"

namespace weir::test {

// For a run as weir_check. That role may not install a password lookup, so the
// servers check the clients' passwords, and auto_promote is off.
Settings init_settings(const Cluster& cluster);

// Lets a read wait 10 s for a standby that is behind, so that its node does not depend on the speed
// of the machine. Not if `changes` name causal_reads: that test is about such reads.
Settings with_patient_reads(Settings changes);

// Also adds the changes that give the defaults of a pgpool.conf instead: session pooling without a
// pool size, and so on. With
// PGWEIR_TEST_PGPOOL_DEFAULTS set, every Pgweir does that.
Settings with_pgpool_defaults(Settings changes = {});

} // namespace weir::test
