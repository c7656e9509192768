// The components that all sessions of a child share. They outlive the sessions.
#pragma once

#include "child/console/console_services.h"
#include "child/login/login_services.h"
#include "child/runtime/replay_queue.h"
#include "child/runtime/wait_queue.h"
#include "common/base/spaced_reports.h"

namespace weir::shmem {
class StatementTable;
}

namespace weir::child {

class CatalogLookup;
class ClientSampler;
class DefaultsRefresh;
class KnownSettings;
class QueryCache;
class ReadChannels;
class RecentTables;
class Resolver;
class SequenceReaders;
class SharedListener;
class StatementLimits;
class TerminationCheck;
class UnknownCode;
class WriteMarks;
class WritePredictor;

struct SessionServices : LoginServices {
  WaitQueue& waiters;
  ReplayQueue& replay_queue;
  ClientSampler& client_sampler;
  Resolver& resolver;
  CatalogLookup& catalog_lookup;
  const RecentTables& recent_tables;
  WriteMarks& write_marks;
  WritePredictor& write_predictor;
  shmem::StatementTable& statement_table;
  StatementLimits& statement_limits;
  ReadChannels& read_channels;
  QueryCache& query_cache;
  UnknownCode& unknown_code;
  SequenceReaders& sequence_readers;
  KnownSettings& known_settings;
  SharedListener& shared_listener;
  DefaultsRefresh& defaults_refresh;
  SpacedReports& conflict_reports;   // of reads that recovery has canceled
  SpacedReports& stale_read_reports; // of reads after causal_reads_outage_timeout
  SpacedReports& shed_reports;       // see Attempt::is_shed()
  std::vector<std::weak_ptr<const TerminationCheck>>& termination_checks;
  ConsoleServices console;
};

} // namespace weir::child
