#include "child/session/statistics/statement_log.h"

#include "child/protocol/password_redaction.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

static_assert(lb::kReasonCount <= shmem::kMaxReasons);

shmem::StatementClass class_of(parser::StatementKind kind) {
  switch (kind) {
  case parser::StatementKind::Select: return shmem::StatementClass::Select;
  case parser::StatementKind::Insert: return shmem::StatementClass::Insert;
  case parser::StatementKind::Update: return shmem::StatementClass::Update;
  case parser::StatementKind::Delete: return shmem::StatementClass::Delete;
  case parser::StatementKind::Ddl: return shmem::StatementClass::Ddl;
  default: return shmem::StatementClass::Other;
  }
}

std::string describe_decision(const Attempt& attempt, lb::Reason reason) {
  const lb::Target& target = attempt.target();
  std::string text = lb::reason_name(reason);
  if (reason == target.reason && target.cause != reason)
    text += fmt::format(" by {}", lb::reason_name(target.cause));
  text += fmt::format(": {}", lb::reason_text(reason));
  if (const auto node = attempt.dry_run_node())
    text += fmt::format("; decided: node {} by {}", *node, lb::reason_name(target.reason));
  return text;
}

// The prefix and the text.
std::pair<std::string_view, std::string_view> logged_text(const Batch& batch,
                                                          const BatchItem& item) {
  if (item.what == Sent::FunctionCall) return {"", "(function call)"};
  if (item.what == Sent::Query)
    return {"", batch.complete() ? batch.query(item) : "(statement too long to show)"};
  return {item.parses() ? "Parse: " : "Execute: ",
          item.statement != nullptr ? item.statement->text() : "(unknown portal)"};
}

void log_statements(SessionCore& core, const Batch& batch, const Backend& backend) {
  const ClientContext& client = core.client;
  const config::Config& config = client.config();
  const int node = backend.node();
  log::Context context = client.log_context();
  context.node = node;
  for (const BatchItem& item : batch.items) {
    if (!item.executes() && !is_one_of(item.what, Sent::Parse, Sent::FunctionCall)) continue;
    const auto [prefix, text] = logged_text(batch, item);
    const std::string safe = redact_passwords(text);
    if (config.log_statement) client.write_log(log::Level::Log, "statement: {}{}", prefix, safe);
    if (config.log_per_node_statement)
      log::print(log::Level::Log, context, "DB node id: {} backend pid: {} statement: {}{} ({})",
                 node, backend.pid, prefix, safe,
                 describe_decision(core.attempt, actual_reason(client, core.attempt, node)));
    if (!config.notice_per_node_statement || core.output.full() ||
        !client.modes().client_gets_notices)
      continue;
    Error notice = make_error(sqlstate::kSuccessfulCompletion,
                              fmt::format("DB node id: {} statement: {}{}", node, prefix, text));
    notice.severity = Severity::Notice;
    core.output.notice(notice);
  }
}

} // namespace

lb::Reason actual_reason(const ClientContext& client, const Attempt& attempt, int node) {
  const lb::Target& target = attempt.target();
  if (attempt.rejected_lagging() && attempt.is_read() && node == client.nodes().primary)
    return attempt.overriding_reason().value_or(lb::Reason::NotReplayed);
  const bool fallback = target.scope == lb::Scope::AnyReadable && node == client.nodes().primary &&
                        (target.prefer_standby || client.node(node).weight <= 0);
  return attempt.overriding_reason().value_or(fallback ? lb::Reason::NoReader : target.reason);
}

void report_statements(SessionCore& core, const Batch& batch, const Backend& backend) {
  const ClientContext& client = core.client;
  const Attempt& attempt = core.attempt;
  const int node = backend.node();
  SharedRows& rows = client.services.rows;
  rows.use_node(node);
  shmem::NodeCounts& counts = rows.counts(node);
  for (const BatchItem& item : batch.items) {
    if (!item.executes() && item.what != Sent::FunctionCall) continue;
    if (item.text_facts() == nullptr) {
      counts.count(shmem::StatementClass::Other);
      continue;
    }
    for (const parser::Statement& statement : item.text_facts()->facts.statements) {
      if (statement.kind != parser::StatementKind::Empty) counts.count(class_of(statement.kind));
    }
  }
  const auto reason = static_cast<std::size_t>(actual_reason(client, attempt, node));
  counts.count_decision(reason);
  if (node == client.nodes().primary) counts.count_as_primary(reason);
  if (const auto decided = attempt.dry_run_node())
    rows.counts(*decided >= 0 ? *decided : node)
        .count_dry_run(static_cast<std::size_t>(attempt.target().reason));
  if (client.may_log_traffic()) log_statements(core, batch, backend);
}

void log_cached_read(const ClientContext& client, const Batch& batch) {
  const auto item = std::ranges::find_if(batch.items, &BatchItem::executes);
  const auto [prefix, text] = logged_text(batch, *item);
  const std::string safe = redact_passwords(text);
  if (client.config().log_statement)
    client.write_log(log::Level::Log, "statement: {}{}", prefix, safe);
  if (client.config().log_per_node_statement)
    client.write_log(log::Level::Log, "query result fetched from cache. statement: {}{}", prefix,
                     safe);
}

} // namespace weir::child
