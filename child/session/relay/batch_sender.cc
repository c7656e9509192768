#include "child/session/relay/batch_sender.h"

#include "child/routing/tie_use.h"
#include "child/session/statistics/statement_log.h"
#include "common/wire/encode.h"
#include "common/wire/frontend.h"

namespace weir::child {
namespace {

// What a name means after the batch depends on the replies.
bool changes_names(const Batch& batch, const RoutePlan& plan) {
  using enum lb::NamedChange;
  return plan.changes(DiscardAll, DeallocateAll, Deallocate, Prepare) ||
         batch.any([](const BatchItem& item) {
           return item.closes_statement() || (item.parses_named() && item.last_parse != nullptr);
         });
}

bool may_need_supply(const ClientStatements& statements, const Batch& batch,
                     const RoutePlan& plan) {
  const auto copies = [](auto& one) { return one.kind == parser::StatementKind::CopyOther; };
  // COPY FROM STDIN would swallow the Sync that a Query needs behind added messages.
  return (plan.any_statement(names_prepared) || statements.names_sql_statement(batch)) &&
         (batch.extended() || !plan.any_statement(copies));
}

// Appends the batch from `copied` up to `end`, which it returns.
std::size_t copy_up_to(const Batch& batch, std::size_t end, std::size_t copied, std::string& out) {
  out += as_text(batch.bytes.subspan(copied, end - copied));
  return end;
}

// The same up to the end of the item, which gets its name on the server.
std::size_t copy_renamed(const Batch& batch, const BatchItem& item, std::size_t copied,
                         std::string& out) {
  copy_up_to(batch, item.offset, copied, out);
  append_renamed(out, batch, item);
  return item.offset + item.size;
}

// The same if the item binds a shared statement that the connection has already.
std::size_t copy_if_shared(Backend& backend, const Batch& batch, const BatchItem& item,
                           std::size_t copied, std::string& out) {
  if (item.naming != Naming::Shared) return copied;
  backend.note_use(item.shared_number());
  return copy_renamed(batch, item, copied, out);
}

// Preparing it now gives the same statement.
bool can_repeat(const ClientStatements& statements, const PreparedStatement& statement,
                const Batch& batch) {
  if ((statement.by_sql ? statement.prepare_text : statement.parse_message).empty()) return false;
  if (!statement.settings) return !statement.by_sql || statements.is_current(statement);
  return statement.settings == statements.parse_settings(batch.changes_reading);
}

void expect_locals(SessionCore& core, const Backend& backend, const RoutePlan& plan) {
  if (!core.attempt.target().stands_in || core.client.is_home(backend)) return;
  for (const RoutePlan::Entry& entry : plan.entries)
    core.transaction.expect_locals(entry.text->resolved.only_locals);
}

// An oversize Parse is copied as it passes if room was reserved for it.
void keep_part(const PreparedPtr& statement, Bytes part) {
  if (statement != nullptr && statement->parse_message.capacity() > Batch::kLimit)
    std::const_pointer_cast<PreparedStatement>(statement)->parse_message += as_text(part);
}

} // namespace

void BatchSender::send(Backend& backend, Batch& batch, const RoutePlan& plan) {
  const bool skipped = core_.exchange.replies().skipping();
  const bool set_up = core_.exchange.at_sync_point();
  if (plan.is_general() && batch.extended() && !skipped) mapper_.plan(backend, batch, plan);
  core_.exchange.start(batch);
  if (core_.exchange.idle() && !skipped && batch.complete())
    core_.exchange.retain(retention(backend, batch));
  if (plan.is_general()) note_hazards(batch, plan);
  if (plan.path != RoutePlan::Path::LoneRead)
    note_effects(backend, batch, plan);
  else if (backend.applied == Backend::kAsImage)
    core_.exchange.keep_image();
  if (!skipped) {
    report_statements(core_, batch, backend);
    meter_.on_sent(backend, batch);
  }

  write(backend, batch, plan, set_up);
  if (batch.kind == Batch::Kind::Simple && !skipped && !backend.prepared.empty())
    backend.prepared.erase(std::string());
  if (!plan.is_general()) return;
  expect_locals(core_, backend, plan);
  if (!skipped && (core_.attempt.target().read_only || core_.transaction.ties().any()))
    update_ties(backend, batch, plan);
}

// What no routine statement does.
void BatchSender::note_hazards(const Batch& batch, const RoutePlan& plan) {
  if (core_.exchange.retains() &&
      batch.any([](auto& item) { return item.parses_named() || item.closes_statement(); }))
    core_.names.checkpoint();
  if (sync_.resets_startup(plan) || changes_names(batch, plan) ||
      statements_.parses_existing_name(batch))
    core_.exchange.forbid_pipelining();
  if (batch.any([](auto& item) { return item.what != Sent::Sync && item.text_facts() == nullptr; }))
    core_.exchange.sent_possible_write();
  batch.any_executed([this](const parser::Statement& statement) {
    if (statement.needs_unused_database)
      client_.services.cluster.recall_database(statement.identifier);
    return false;
  });
  start_scan(batch);
}

void BatchSender::note_effects(Backend& backend, const Batch& batch, const RoutePlan& plan) {
  if (plan.any([](auto& one) { return !one.text->plain; })) core_.exchange.sent_possible_write();
  effects_.on_sent(backend, batch, plan, plan.is_general() && scan_ != nullptr);
  writes_.before_send(backend, batch, plan);
}

void BatchSender::update_ties(Backend& backend, const Batch& batch, const RoutePlan& plan) {
  StandbyTies& ties = core_.transaction.ties();
  record_ties(batch, plan, core_.attempt.target(), backend.node(), !client_.is_writable(backend),
              ties);
  if (core_.exchange.retention() != Retention::ForRetry || core_.attempt.tied())
    core_.transaction.confirm_ties();
  // Only the primary is probed, so a standby that ran code with unknown effects is not reused.
  const auto has_unknown_effects = [](const Resolution& text) {
    return text.effects.opaque_state || !text.effects.unverified.empty();
  };
  if (ties.has_snapshot() && !core_.attempt.target().stands_in &&
      (batch.calls_unknown() || plan.any_text(has_unknown_effects)))
    backend.taint(CloseCause::UnknownState);
}

// A batch runs twice only if the server itself reports that it cannot write, if the batch is a
// plain read, if nothing of it has run, or by RestartRule.
Retention BatchSender::retention(const Backend& backend, const Batch& batch) const {
  const bool movable = core_.transaction.status() == 'T' && !core_.transaction.on_primary() &&
                       core_.state.block_is_repeatable();
  if (!client_.is_home(backend) &&
      (core_.attempt.aside() || (core_.transaction.idle() ? core_.attempt.is_read() : movable)))
    return Retention::ForRetry;
  if (core_.attempt.may_restart()) return Retention::UnlessPipelined;
  const bool alone =
      core_.transaction.idle() && !batch.more_follows && core_.exchange.at_sync_point();
  if (alone && ((core_.attempt.is_balanced() && client_.has_other_nodes()) ||
                (!core_.attempt.reprepared() && StatementMapper::relies_on_server(batch))))
    return Retention::UnlessPipelined;
  return sync_.in_prelude() ? Retention::ForPrelude : Retention::None;
}

// Without a Sync, so that a failure makes the server skip the batch (rule 2).
void BatchSender::inject(Backend& backend, std::string_view sql, std::string& out) {
  wire::encode_run(out, sql);
  for (const Sent message : {Sent::Parse, Sent::Bind, Sent::Execute})
    core_.exchange.injected(message);
  core_.names.unrelated_sent();
  backend.prepared.insert_or_assign(std::string(), 0); // not the client's unnamed statement
}

// True if statements were injected.
bool BatchSender::write_prefix(Backend& backend, const Batch& batch, const RoutePlan& plan,
                               std::string& out) {
  const bool needs_xid = commit_.on_send(batch);
  if (plan.is_general()) mapper_.hide_foreign(backend, batch, plan, out);
  if (needs_xid) {
    inject(backend, CommitResolver::kXidQuery, out);
    wire::encode_flush(out); // the row must arrive before the COMMIT runs
  }
  if (!core_.transaction.deferred()) return needs_xid;
  for (const std::string& sql : core_.state.block()) inject(backend, sql, out);
  core_.exchange.opens_transaction(core_.state.block().size());
  core_.transaction.open_on(backend.node(), client_.is_home(backend));
  backend.applied = core_.state.version();
  return true;
}

// StatementSetup cannot run in the middle of an exchange, because its Sync would commit the
// client's statements. These two prepare the statements that SQL names just ahead of the message
// that needs them. They return true if they have added anything.
bool BatchSender::supply_names(Backend& backend, const Batch& batch, const BatchItem& item,
                               Supplied& done, std::string& out) {
  using enum parser::StatementKind;
  bool added = false;
  const auto need = [&](std::string_view name, bool name_only) {
    if (!done.all && !std::exchange(done.names[name], true))
      added |= supply(backend, batch, name, name_only, out);
  };
  if (item.what == Sent::Close) return false;
  if (!item.statement_name.empty() && core_.names.is_by_sql(item.statement_name))
    need(item.statement_name, item.parses());
  if (item.text_facts() == nullptr) return added;
  for (const parser::Statement& statement : item.text_facts()->facts.statements) {
    const bool name_only = is_one_of(statement.kind, Prepare, Deallocate);
    if (names_prepared(statement) && (!name_only || item.executes()))
      need(statement.identifier, name_only);
    done.all |= item.executes() && statement.all && is_one_of(statement.kind, Deallocate, Discard);
  }
  return added;
}

bool BatchSender::supply(Backend& backend, const Batch& batch, std::string_view name,
                         bool name_only, std::string& out) {
  constexpr std::string_view kHelper = "pgweir_prepare"; // the unnamed ones may be in use
  PreparedPtr statement = core_.names.find(name);
  const auto there = backend.prepared.find(name);
  const bool exists = there != backend.prepared.end();
  if (core_.names.is_pending(name) ||
      (effects_.pins().has(Pin::Prepared) && (statement == nullptr || statement->by_sql)) ||
      (exists && statement != nullptr && (name_only || there->second == statement->generation)))
    return false;
  const auto close = [&](char kind, std::string_view closed) {
    wire::encode_close(out, kind, closed);
    core_.exchange.injected(Sent::Close);
    kind == 'S' ? core_.names.close_sent(std::string(closed), true) : core_.names.unrelated_sent();
  };
  if (exists) close('S', name);
  if (statement == nullptr) return exists;
  if (name_only) {
    auto placeholder = std::make_shared<PreparedStatement>(); // generation 0 matches no statement
    placeholder->name = name;
    statement = std::move(placeholder);
    wire::encode_parse(out, name, "");
  } else if (!can_repeat(statements_, *statement, batch)) {
    return exists; // the server will report it as missing
  } else if (statement->by_sql) {
    close('S', kHelper); // an error may have left it
    wire::encode_parse(out, kHelper, statement->prepare_text);
    wire::encode_bind(out, kHelper, kHelper, {});
    wire::encode_execute(out, kHelper, 0);
    for (const Sent sent : {Sent::Parse, Sent::Bind, Sent::Execute}) core_.exchange.injected(sent);
    core_.names.unrelated_sent();
    close('P', kHelper);
    wire::encode_close(out, 'S', kHelper); // its reply shows that the PREPARE has succeeded
  } else {
    out += statement->parse_message;
  }
  core_.exchange.injected(statement->by_sql ? Sent::Close : Sent::Parse);
  core_.names.parse_sent(std::move(statement), true);
  return true;
}

void BatchSender::write(Backend& backend, const Batch& batch, const RoutePlan& plan, bool set_up) {
  std::string& out = client_.services.runtime.message_room();
  out.clear();
  if (const Bytes sync = core_.exchange.take_withheld_sync(); !sync.empty()) out = as_text(sync);
  const bool skipped = core_.exchange.replies().skipping();
  bool adds_sync = !skipped && write_prefix(backend, batch, plan, out) && !batch.extended();
  const bool supplies = !set_up && !skipped && may_need_supply(statements_, batch, plan);
  Supplied supplied;
  std::size_t copied = 0; // an unchanged batch is never copied
  const bool maps = plan.is_general() && batch.extended() && !skipped;
  for (const BatchItem& item : batch.items) {
    if (maps) copied = prepare(backend, batch, item, copied, out);
    if (supplies) {
      copied = copy_up_to(batch, item.offset, copied, out);
      adds_sync |= supply_names(backend, batch, item, supplied, out) && !batch.extended();
    }
    if (maps) {
      copied = add_extended(backend, batch, item, copied, out);
      continue;
    }
    core_.exchange.sent(item, adds_sync);
    if (skipped) continue;
    copied = copy_if_shared(backend, batch, item, copied, out);
    statements_.on_sent(item, plan.path == RoutePlan::Path::LoneRead);
  }
  if (!out.empty()) out += as_text(batch.bytes.subspan(copied));
  types_.withhold(out);
  if (!out.empty() || batch.length > 0)
    backend.send_soon(sync_.with_prelude(out.empty() ? batch.bytes : as_bytes(out)));
}

// In these two, `copied` bytes of the batch are in `out`. They return the new number.
std::size_t BatchSender::add_extended(const Backend& backend, const Batch& batch,
                                      const BatchItem& item, std::size_t copied, std::string& out) {
  if (item.what == Sent::Bind && types_.needs_check(backend, batch, item)) {
    copied = copy_up_to(batch, item.offset, copied, out);
    types_.add_check(item, out);
  }
  if (item.naming != Naming::AsSent) copied = copy_renamed(batch, item, copied, out);
  core_.exchange.sent(item, false);
  statements_.on_sent(item);
  types_.on_sent(item);
  if (TypeCheck::needs_description(batch, item)) {
    copied = copy_up_to(batch, item.offset + item.size, copied, out);
    types_.add_description(item, out);
  }
  return copied;
}

std::size_t BatchSender::prepare(Backend& backend, const Batch& batch, const BatchItem& item,
                                 std::size_t copied, std::string& out) {
  const auto index = static_cast<std::size_t>(&item - batch.items.data());
  if (!mapper_.may_prepare_at(batch, index)) return copied;
  copy_up_to(batch, item.offset, copied, out);
  const std::size_t size = out.size();
  mapper_.prepare(backend, batch, index, out);
  if (index == 0 && out.size() > size && core_.transaction.idle() && batch.leaves_block_open())
    core_.exchange.guards_begin();
  return item.offset;
}

void BatchSender::start_scan(const Batch& batch) {
  scan_.reset();
  if (batch.end != Batch::End::Oversize || !core_.parsing.is_standard()) return;
  const BatchItem& item = batch.items.back();
  if (!is_one_of(item.what, Sent::Query, Sent::Parse)) return;
  scan_ = std::make_unique<Scan>(client_.services.resolver.facts_cache());
  scan_->statement = item.statement;
  scan_->header_left = 5 + (item.parses() ? item.name.size() + 1 : 0);
}

void BatchSender::pass_through(Backend& backend, Bytes bytes, bool complete) {
  if (const Bytes sync = core_.exchange.take_withheld_sync(); !sync.empty())
    backend.send_soon(sync);
  if (scan_ != nullptr) {
    keep_part(scan_->statement, bytes);
    const std::size_t header = std::min(bytes.size(), scan_->header_left);
    scan_->header_left -= header;
    const std::string_view rest = as_text(bytes.subspan(header));
    const std::size_t end = scan_->text_ended ? 0 : rest.find('\0');
    scan_->text.feed(rest.substr(0, end));
    scan_->text_ended = end != std::string_view::npos;
    if (complete) finish_scan(backend);
  }
  backend.send(bytes);
}

// The server does not have the whole message yet, so no reply to it can have arrived.
void BatchSender::finish_scan(const Backend& backend) {
  Resolver& resolver = client_.services.resolver;
  const std::unique_ptr<Scan> scan = std::move(scan_);
  const FactsPtr facts = resolver.long_facts(scan->text.finish());
  if (scan->statement != nullptr) {
    const auto statement = std::const_pointer_cast<PreparedStatement>(scan->statement);
    statement->facts = facts;
    const Bytes message = as_bytes(statement->parse_message);
    if (!message.empty() && wire::parse_parse(message.subspan(5))) {
      statement->infers_types = may_infer_types(message);
    } else {
      statement->parse_message.clear();
    }
    return effects_.on_scanned(facts, nullptr);
  }
  core_.exchange.set_oversize_facts(facts);
  meter_.on_scanned(facts);
  const Resolution& text = resolver.resolve_once(facts, core_.parsing.id());
  writes_.on_scanned(backend, text);
  effects_.on_scanned(facts, &text);
  core_.connections.report_foreign_setting(backend);
}

} // namespace weir::child
