#include "child/session/setup/visibility_wait.h"

#include "child/state/hidden_commits.h"
#include "common/base/ascii.h"

namespace weir::child {
namespace {

constexpr std::string_view kSnapshot = "SELECT pg_catalog.txid_current_snapshot()";

// Empty unless the result ends with a value of digits and `separators`.
std::string numbers_in(const InternalResult& result, std::string_view separators) {
  if (result.rows.empty() || result.rows.back().size() != 1) return {};
  std::string text = result.rows.back()[0].value_or("");
  const auto is_valid = [&](char c) {
    return is_digit(c) || separators.find(c) != separators.npos;
  };
  return std::ranges::all_of(text, is_valid) ? text : std::string();
}

std::string recent_commits_sql() {
  return fmt::format(
      "SELECT pg_catalog.concat(a, ':', b, ':', (SELECT pg_catalog.string_agg(x::pg_catalog.text, ',') "
      "FROM pg_catalog.generate_series(GREATEST(a, b OPERATOR(pg_catalog.-) {}), "
      "b OPERATOR(pg_catalog.-) 1) x "
      "WHERE pg_catalog.txid_status(x) OPERATOR(pg_catalog.<>) 'committed')) "
      "FROM pg_catalog.txid_current_snapshot() s, "
      "pg_catalog.txid_snapshot_xmin(s) a, pg_catalog.txid_snapshot_xmax(s) b",
      kRecentTransactions);
}

// txid_status() rejects an ID that the standby has not reached.
std::string committed_among_hidden(std::string_view snapshot) {
  const std::size_t first = snapshot.find(':');
  const std::size_t second = snapshot.rfind(':');
  return fmt::format(
      "SELECT pg_catalog.string_agg(x::pg_catalog.text, ',') "
      "FROM pg_catalog.txid_snapshot_xmax(pg_catalog.txid_current_snapshot()) m, LATERAL ("
      "SELECT pg_catalog.unnest('{{{}}}'::pg_catalog.int8[]) UNION ALL "
      "SELECT pg_catalog.generate_series({}, m OPERATOR(pg_catalog.-) 1)) s (x) "
      "WHERE CASE WHEN x OPERATOR(pg_catalog.<) m "
      "THEN pg_catalog.txid_status(x) OPERATOR(pg_catalog.=) 'committed' END",
      snapshot.substr(second + 1), snapshot.substr(first + 1, second - first - 1));
}

} // namespace

std::span<const std::string_view> VisibilityWait::snapshot_statements() {
  static constexpr std::string_view kStatements[] = {
      "SAVEPOINT pgweir_check; SELECT pg_catalog.txid_current_snapshot()",
      "ROLLBACK TO pgweir_check; RELEASE pgweir_check"};
  return kStatements;
}

bool VisibilityWait::is_due(const Batch& batch) const {
  using enum parser::StatementKind;
  if (core_.transaction.split().unconfirmed().none() && hidden_.empty()) return false;
  const bool runs_query =
      batch.kind == Batch::Kind::Function || batch.any([](const BatchItem& item) {
        const parser::Statement* only = only_statement(item.text_facts());
        const bool is_control =
            only != nullptr && is_one_of(only->kind, Commit, Rollback, Savepoint, Release,
                                         RollbackTo, Show, Set, Empty);
        return (item.executes() || item.what == Sent::Bind) && !is_control;
      });
  return runs_query && core_.transaction.status() == 'T' && core_.exchange.at_sync_point();
}

void VisibilityWait::on_snapshot(const InternalResult& result) {
  snapshot_ = result.error ? "" : numbers_in(result, ":,");
  if (std::ranges::count(snapshot_, ':') != 2) give_up(result);
}

// The role may lack the right to call those functions. The transaction goes on without the wait.
void VisibilityWait::give_up(const InternalResult& result) {
  for (int node = 0; node < client_.nodes().count; ++node) core_.transaction.split().confirm(node);
  next_batch();
  if (result.error)
    client_.warn_once(
        client_.catalog() + "\ntxid_status",
        "cannot check that the primary shows the commits that a transaction has read on a standby: {}",
        result.error->one_line());
}

// Null if that node needs no query, or its connection is gone.
Backend* VisibilityWait::standby_to_query(int node, const Backend& primary) const {
  const bool is_unconfirmed =
      core_.transaction.split().unconfirmed().test(static_cast<std::size_t>(node));
  const bool is_read_only = node == core_.transaction.ties().node();
  return is_unconfirmed && !is_read_only && node != primary.node() ? core_.connections.at(node)
                                                                   : nullptr;
}

SetupQueryPtr VisibilityWait::query_recent_commits(const Backend& primary) {
  if (core_.transaction.ties().any()) return nullptr;
  for (int node = 0; node < client_.nodes().count; ++node) {
    Backend* standby = standby_to_query(node, primary);
    if (standby == nullptr || core_.connections.is_busy(*standby)) continue;
    if (node == core_.transaction.node()) core_.transaction.detach();
    auto query = setup_sql(*standby, after_rollback(*standby, recent_commits_sql()));
    recent_ = {node, {}};
    // A later batch may have read more than this result shows.
    query->listener = [this, node](const InternalResult& result) {
      if (recent_.node == node && !result.error) recent_.text = numbers_in(result, ":,");
    };
    return query;
  }
  return nullptr;
}

// False if the standby needs ask_standby().
bool VisibilityWait::compare_recent_commits() {
  const auto hidden = hidden_commits(snapshot_, recent_.text);
  if (hidden) add_hidden(fmt::format("{}", fmt::join(*hidden, ",")));
  return hidden.has_value();
}

void VisibilityWait::add_hidden(std::string_view ids) {
  if (!ids.empty() && !hidden_.empty()) hidden_ += ',';
  hidden_ += ids;
}

Step VisibilityWait::next(Backend& primary) {
  SplitState& split = core_.transaction.split();
  for (int node = 0; node < client_.nodes().count; ++node) {
    if (!split.unconfirmed().test(static_cast<std::size_t>(node))) continue;
    Backend* standby = standby_to_query(node, primary);
    if ((node == recent_.node && compare_recent_commits()) || standby == nullptr) {
      split.confirm(node);
    } else if (snapshot_.empty()) {
      auto query = setup_check(primary, {kSnapshot}, [this](InternalResult& result) {
        on_snapshot(result);
        return result.status == 'T' ? SetupOutcome::Continue : SetupOutcome::Refuse;
      });
      query->companion = query_recent_commits(primary);
      return Step::run(std::move(query));
    } else {
      return core_.connections.is_busy(*standby) ? Step::Wait : Step::run(ask_standby(*standby));
    }
  }
  if (hidden_.empty()) return Step::Next;
  return std::exchange(has_polled_, false) ? Step::Sleep : Step::run(poll(primary));
}

std::string VisibilityWait::after_rollback(Backend& standby, std::string sql) const {
  if (standby.status == 'I') return sql;
  standby.applied = std::min(standby.applied, core_.state.block_version());
  return "ROLLBACK; " + std::move(sql);
}

SetupQueryPtr VisibilityWait::ask_standby(Backend& standby) {
  const std::string sql = after_rollback(standby, committed_among_hidden(snapshot_));
  return setup_sql(standby, sql, [this, node = standby.node()](InternalResult& result) {
    core_.transaction.split().confirm(node);
    add_hidden(numbers_in(result, ","));
    if (result.error) give_up(result);
    return SetupOutcome::Continue;
  });
}

SetupQueryPtr VisibilityWait::poll(Backend& primary) {
  const std::string sql = fmt::format(
      "SELECT pg_catalog.string_agg(x::pg_catalog.text, ',') "
      "FROM pg_catalog.unnest('{{{}}}'::pg_catalog.int8[]) x "
      "WHERE NOT pg_catalog.txid_visible_in_snapshot(x, pg_catalog.txid_current_snapshot())",
      hidden_);
  return setup_check(primary, {sql}, [this](InternalResult& result) {
    hidden_ = numbers_in(result, ",");
    has_polled_ = true;
    if (result.error) give_up(result);
    return result.status == 'T' ? SetupOutcome::Continue : SetupOutcome::Refuse;
  });
}

} // namespace weir::child
