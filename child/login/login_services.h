// The components that a client login uses. They outlive it.
#pragma once

#include "child/pool/backend_cache.h"
#include "child/runtime/session_host.h"

namespace weir::child {

class PairQuestions;

struct LoginServices : PoolServices {
  BackendCache& backends;
  PairQuestions& pair_questions;
  SessionHost& host;
};

} // namespace weir::child
