// Reads the expiry dates of certificates.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/pem.h"

namespace weir {

// In seconds since the epoch, in the order of the file. Invalid certificates are left out.
std::vector<std::int64_t> certificate_end_times(const PemFile& file);

} // namespace weir
