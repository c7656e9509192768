// The components that all sessions of a child share. They outlive the sessions.
#pragma once

#include "child/console/console_services.h"
#include "child/login/login_services.h"
#include "child/runtime/wait_queue.h"
#include "common/base/spaced_reports.h"

namespace weir::child {

class CatalogLookup;
class KnownSettings;
class RecentTables;
class Resolver;
class SequenceReaders;
class SharedListener;
class UnknownCode;
class WritePredictor;

struct SessionServices : LoginServices {
  WaitQueue& waiters;
  Resolver& resolver;
  CatalogLookup& catalog_lookup;
  const RecentTables& recent_tables;
  WritePredictor& write_predictor;
  UnknownCode& unknown_code;
  SequenceReaders& sequence_readers;
  KnownSettings& known_settings;
  SharedListener& shared_listener;
  SpacedReports& conflict_reports; // of reads that recovery has canceled
  ConsoleServices console;
};

} // namespace weir::child
