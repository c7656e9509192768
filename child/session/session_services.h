// The components that all sessions of a child share. They outlive the sessions.
#pragma once

#include "child/console/console_services.h"
#include "child/login/login_services.h"
#include "child/runtime/wait_queue.h"

namespace weir::child {

class CatalogLookup;
class RecentTables;
class Resolver;
class SharedListener;
class WritePredictor;

struct SessionServices : LoginServices {
  WaitQueue& waiters;
  Resolver& resolver;
  CatalogLookup& catalog_lookup;
  const RecentTables& recent_tables;
  WritePredictor& write_predictor;
  SharedListener& shared_listener;
  ConsoleServices console;
};

} // namespace weir::child
