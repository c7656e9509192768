#include "child/session/tracking/write_tracker.h"

#include "analysis/commit_points.h"
#include "analysis/table_name.h"
#include "child/backend/client_sampler.h"
#include "child/routing/catalog_lookup.h"
#include "child/routing/write_predictor.h"
#include "lb/scheduler.h"

namespace weir::child {
namespace {

using lb::WriteKeeps;

bool is_execute(const parser::Statement& statement) {
  return statement.kind == parser::StatementKind::Execute;
}

// One query string says all that the batch does.
bool is_one_text(const RoutePlan& plan) {
  return plan.entries.size() == 1 && !plan.any_statement(is_execute);
}

bool executes_unknown_portal(const BatchItem& item) {
  return item.what == Sent::Execute && item.statement == nullptr;
}

// Only its unverified names make the text a possible write.
bool is_suspected_read(const Resolution& text) {
  const parser::Statement* only = only_statement(text.facts);
  return !text.resolved.unverified.empty() && only != nullptr &&
         only->kind == parser::StatementKind::Select && !only->select_into &&
         !only->code.has(parser::Effect::WritesAnywhere) &&
         !lb::counts_as_write(text.facts->facts, text.resolved);
}

bool may_write_temp(const Resolution& text, const PinSet& pins) {
  const auto is_temp = [&](const std::string& table) {
    return pins.is_temp_table(lb::bare_name(table));
  };
  return std::ranges::any_of(text.resolved.writes.names(), is_temp) ||
         std::ranges::count(text.resolved.unverified, lb::NameUse::Written, &lb::Unverified::use) >
             0;
}

} // namespace

void WriteTracker::before_send(const Backend& backend, const Batch& batch, const RoutePlan& plan) {
  if (client_.is_home(backend) && backend.parameters.standby() == true)
    return; // nothing can be written
  if (plan.opening != 0) opening_ = plan.opening;
  if (batch.extended() && !batch.has_execute()) return;
  const bool first = keys_.empty() && core_.exchange.at_sync_point();
  for (const RoutePlan::Entry& entry : plan.entries) {
    if (entry.executed != nullptr) add_tables(*entry.text);
    add(entry.executed != nullptr ? *entry.executed : *entry.text, entry.executed != nullptr,
        &batch);
  }
  // A read that a standby has refused may write after all.
  const bool refused =
      core_.attempt.resent() && core_.attempt.primary_only() && core_.attempt.is_read();
  const bool runs_unknown = batch.any(&executes_unknown_portal);
  const bool unknown = refused || runs_unknown || batch.kind == Batch::Kind::Function;
  if (unknown) add_unknown();
  add_read_work(backend);

  if (core_.transaction.idle() || runs_unknown || batch.any_executed(&lb::may_end_transaction))
    pending_.allow_commit();
  if (keys_.empty() || !pending_.mark(backend, keys_)) return;
  if (first && !unknown && is_one_text(plan))
    pending_.describe(*plan.entries.front().text, core_.parsing.id());
}

void WriteTracker::add_read_work(const Backend& backend) {
  if (opening_ == 0 || !keys_.empty() || core_.attempt.read_key() == 0) return;
  const lb::UsualTimes& times = client_.services.cluster.load().usual_times();
  read_work_ += lb::read_work(times.find(core_.attempt.read_key(), client_.now_us()),
                              backend.round_trip_us());
}

void WriteTracker::on_scanned(const Backend& backend, const Resolution& text) {
  if (client_.standby_only && !client_.is_writable(backend)) return;
  add(text, false);
  if (std::ranges::any_of(text.facts->facts.statements, lb::may_end_transaction))
    pending_.allow_commit();
  if (!keys_.empty()) pending_.mark(backend, keys_);
}

void WriteTracker::expect_lock_wait(const FactsPtr& facts) {
  if (client_.services.runtime.marks_writes() &&
      lb::may_request_lock(facts->facts, core_.parsing.resolve(facts).resolved))
    pending_.expect(shmem::Cue::Explicit);
}

void WriteTracker::add_keys(std::span<const std::uint64_t> keys) {
  constexpr std::size_t kMaxKeys = 256;
  if (keys.empty()) return;
  has_known_write_ = true;
  if (keys_.empty()) keys_epoch_ = client_.resolved_epoch();
  if (keys_.size() >= kMaxKeys) {
    keys_.clear();
    add_unknown();
  }
  for (const std::uint64_t key : keys) {
    if (std::ranges::find(keys_, key) == keys_.end()) keys_.push_back(key);
  }
}

void WriteTracker::add_tables(const Resolution& text) {
  if (effects_.pins().may_have_temp_view() && may_write_temp(text, effects_.pins())) add_unknown();
  const lb::TableSet& tables = text.resolved.writes;
  if (effects_.knows_search_path() || std::ranges::none_of(tables.names(), lb::has_schema))
    return add_keys({text.writes.data(), text.writes.size()});
  const TableKeys keys = write_keys(client_.catalog(), lb::in_all_schemas(tables));
  add_keys({keys.data(), keys.size()});
}

void WriteTracker::add_unknown() {
  written_.add_all();
  pending_.expect(shmem::Cue::Explicit);
  add_keys(unknown_write_keys(client_.catalog()));
}

void WriteTracker::add_suspects(const Resolution& text) {
  constexpr std::size_t kMaxSuspects = 256;
  const bool had_known_write = has_known_write_;
  add_tables(text);
  for (const lb::Unverified& use : text.resolved.unverified) {
    if (suspects_.size() >= kMaxSuspects) return;
    std::pair suspect(use, core_.parsing.id());
    if (std::ranges::find(suspects_, suspect) == suspects_.end())
      suspects_.push_back(std::move(suspect));
  }
  has_known_write_ = had_known_write;
}

void WriteTracker::verify_suspects() {
  bool may_have_written = false;
  std::erase_if(suspects_, [&](const auto& suspect) {
    const lb::Verified verdict = client_.services.resolver.verify(suspect.first, suspect.second);
    const bool is_unknown = verdict.effect == lb::Verification::Unknown;
    if (is_unknown && effects_.awaits_catalog()) return false;
    may_have_written |= is_unknown || verdict.writes;
    return true;
  });
  if (may_have_written) last_write_ = last_write();
  if (!suspects_.empty()) return;
  suspects_.shrink_to_fit();
  suspected_write_ = 0;
}

void WriteTracker::add(const Resolution& text, bool executed, const Batch* batch) {
  const parser::Statement* only = only_statement(text.facts);
  if (!executed && is_suspected_read(text)) {
    add_suspects(text);
  } else if (executed || only == nullptr || only->kind != parser::StatementKind::Prepare) {
    add_tables(text);
  }
  if (std::ranges::any_of(text.facts->facts.statements, is_execute)) add_unknown();
  if (lb::may_request_lock(text.facts->facts, text.resolved)) {
    pending_.expect(shmem::Cue::Explicit);
  } else if (!keys_.empty()) {
    pending_.expect(shmem::Cue::AnyWrite);
  }
  apply_mode(text, executed, batch);
}

void WriteTracker::apply_mode(const Resolution& text, bool executed, const Batch* batch) {
  const parser::StatementFacts& facts = text.facts->facts;
  // No read may run aside under a lock: a standby may lack what its last holder wrote.
  if (text.resolved.transaction_locks) written_.add_all();
  switch (mode()) {
  case WriteKeeps::Transaction:
  case WriteKeeps::RecentTables: return;
  case WriteKeeps::Nothing:
    if (text.effects.changes_catalog) written_.add_all(); // no standby sees uncommitted DDL
    return;
  case WriteKeeps::Tables:
    return lb::note_written(facts, text.resolved, executed, client_.policy().relations(), written_);
  default: break;
  }
  if (!(executed ? lb::execution_counts_as_write(facts, text.resolved)
                 : lb::counts_as_write(facts, text.resolved)))
    return;
  keeps_reads_ |= mode() == WriteKeeps::Everything;
  // The exchange has not recorded a batch that is about to be sent.
  const bool batch_begins = batch != nullptr && batch->any_executed(&is_begin);
  const bool in_transaction =
      !core_.transaction.idle() || core_.exchange.begins_transaction() || batch_begins;
  keeps_transactions_ |= in_transaction;
}

// A Query commits before its last completion is sent, and so does COMMIT.
void WriteTracker::on_command_tag(std::string_view tag) {
  if (keys_.empty()) return;
  cluster_wide_ |=
      tag.ends_with("ROLE") || tag.ends_with("DATABASE") || tag.ends_with("TABLESPACE");
  if (core_.transaction.idle() || core_.exchange.ended_transaction() || tag.starts_with("COMMIT"))
    publish();
}

void WriteTracker::on_ready(bool transaction_ended) {
  if (transaction_ended) on_transaction_end();
  if (core_.exchange.replies().exchanges() == 0 && !core_.exchange.replies().unsynced())
    pending_.on_all_answered(transaction_ended);
}

void WriteTracker::on_transaction_end() {
  if (opening_ != 0)
    client_.services.write_predictor.record(std::exchange(opening_, 0), !keys_.empty(),
                                            std::exchange(read_work_, 0));
  if (idle()) return;
  if (!keys_.empty()) publish();
  if (core_.exchange.replies().exchanges() > 0 || core_.exchange.replies().unsynced()) return;
  written_ = {};
  keys_.clear();
  has_known_write_ = cluster_wide_ = false;
}

// The loop's clock may be earlier than the commit (rule 13).
void WriteTracker::publish() {
  const std::int64_t now = monotonic_milliseconds(monotonic_now());
  (has_known_write_ ? last_write_ : suspected_write_) = now;
  if (has_known_write_) client_.services.recent_tables.note_known_write(now);
  if (cluster_wide_) client_.services.recent_tables.note_everything(now);
  // The write may have waited for DDL that gave it more targets, such as CREATE TRIGGER.
  const bool had_known_write = has_known_write_;
  if (client_.catalog_epoch() != keys_epoch_ ||
      client_.services.catalog_lookup.is_suspect(client_.catalog(), now))
    add_unknown();
  has_known_write_ = had_known_write;
  client_.services.recent_tables.note(keys_, now);
  if (client_.effective_causal_mode() == config::CausalMode::Off) return;
  client_.services.cluster.request_sample(now);
  client_.services.client_sampler.request(ClientSampler::Urgency::Soon, client_.identity.key,
                                          client_.secret);
}

std::optional<lb::Reason> WriteTracker::objection(const Resolution& text) const {
  if (mode() == WriteKeeps::RecentTables && client_.services.recent_tables.is_recent(text.reads))
    return lb::Reason::RecentlyWritten;
  if (mode() == WriteKeeps::Tables && lb::reads_written(text.facts->facts, text.resolved, written_))
    return lb::Reason::WrittenTable;
  return std::nullopt;
}

bool WriteTracker::allows_reads_aside() const {
  return mode() == WriteKeeps::Tables || (mode() == WriteKeeps::Nothing && !written_.all());
}

} // namespace weir::child
