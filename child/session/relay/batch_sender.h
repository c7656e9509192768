// The send step: writes a batch, with the messages that pgweir adds, in one write, and records it
// in the components that follow its effects.
#pragma once

#include "child/session/core/session_core.h"
#include "child/session/prepared/client_statements.h"
#include "child/session/prepared/statement_mapper.h"
#include "child/session/prepared/type_check.h"
#include "child/session/recovery/commit_resolver.h"
#include "child/session/statistics/statement_meter.h"
#include "child/session/tracking/side_effect_tracker.h"
#include "child/session/tracking/state_sync.h"
#include "child/session/tracking/write_tracker.h"
#include "parser/long_text.h"

namespace weir::child {

class BatchSender {
public:
  BatchSender(SessionCore& core, SideEffectTracker& effects, WriteTracker& writes,
              ClientStatements& statements, StatementMapper& mapper, StateSync& sync,
              CommitResolver& commit, StatementMeter& meter, TypeCheck& types)
      : core_(core), client_(core.client), effects_(effects), writes_(writes),
        statements_(statements), mapper_(mapper), sync_(sync), commit_(commit), meter_(meter),
        types_(types) {}

  // Opens a deferred transaction in the same write. The exchange's retention() then says whether
  // the batch must stay in the input.
  void send(Backend& backend, Batch& batch, const RoutePlan& plan);
  // Forwards COPY data or a part of an oversize message. `complete`: it ends with a message.
  void pass_through(Backend& backend, Bytes bytes, bool complete);

private:
  // An oversize query string is classified as it passes, so that its size does not pin (rule 5).
  struct Scan {
    explicit Scan(parser::FactsCache& cache) : text(cache) {}
    parser::LongText text;
    PreparedPtr statement; // null for a Query
    std::size_t header_left = 0;
    bool text_ended = false;
  };

  // The names that need nothing more in this batch.
  struct Supplied {
    SmallMap<std::string_view, bool> names;
    bool all = false;
  };

  // How long a batch that starts an exchange must stay in the input.
  Retention retention(const Backend& backend, const Batch& batch) const;
  void note_hazards(const Batch& batch, const RoutePlan& plan);
  void note_effects(Backend& backend, const Batch& batch, const RoutePlan& plan);
  void update_ties(Backend& backend, const Batch& batch, const RoutePlan& plan);
  void start_scan(const Batch& batch);
  void finish_scan(const Backend& backend);
  void inject(Backend& backend, std::string_view sql, std::string& out);
  bool supply_names(Backend& backend, const Batch& batch, const BatchItem& item, Supplied& done,
                    std::string& out);
  bool supply(Backend& backend, const Batch& batch, std::string_view name, bool name_only,
              std::string& out);
  bool write_prefix(Backend& backend, const Batch& batch, const RoutePlan& plan, std::string& out);
  std::size_t prepare(Backend& backend, const Batch& batch, const BatchItem& item,
                      std::size_t copied, std::string& out);
  std::size_t add_extended(const Backend& backend, const Batch& batch, const BatchItem& item,
                           std::size_t copied, std::string& out);
  void write(Backend& backend, const Batch& batch, const RoutePlan& plan, bool set_up);

  SessionCore& core_;
  const ClientContext& client_;
  SideEffectTracker& effects_;
  WriteTracker& writes_;
  ClientStatements& statements_;
  StatementMapper& mapper_;
  StateSync& sync_;
  CommitResolver& commit_;
  StatementMeter& meter_;
  TypeCheck& types_;
  std::unique_ptr<Scan> scan_;
};

} // namespace weir::child
