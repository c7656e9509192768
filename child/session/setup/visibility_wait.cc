#include "child/session/setup/visibility_wait.h"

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

// txid_status() rejects an ID that the standby has not reached.
std::string committed_among_hidden(std::string_view snapshot) {
  const std::size_t first = snapshot.find(':');
  const std::size_t second = snapshot.rfind(':');
  return fmt::format(
      "SELECT pg_catalog.string_agg(x::pg_catalog.text, ',') "
      "FROM pg_catalog.txid_snapshot_xmax(pg_catalog.txid_current_snapshot()) m, LATERAL ("
      "SELECT pg_catalog.unnest('{{{}}}'::pg_catalog.int8[]) UNION ALL "
      "SELECT pg_catalog.generate_series({}, m - 1)) s (x) "
      "WHERE CASE WHEN x < m THEN pg_catalog.txid_status(x) = 'committed' END",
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

Step VisibilityWait::next(Backend& primary) {
  SplitState& split = core_.transaction.split();
  for (int node = 0; node < client_.nodes().count; ++node) {
    if (!split.unconfirmed().test(static_cast<std::size_t>(node))) continue;
    Backend* standby = core_.connections.at(node);
    // A tied transaction is READ ONLY.
    if (standby == nullptr || standby == &primary || node == core_.transaction.ties().node()) {
      split.confirm(node);
    } else if (snapshot_.empty()) {
      return Step::run(setup_check(primary, {kSnapshot}, [this](InternalResult& result) {
        on_snapshot(result);
        return result.status == 'T' ? SetupOutcome::Continue : SetupOutcome::Refuse;
      }));
    } else {
      return core_.connections.is_busy(*standby) ? Step::Wait : Step::run(ask_standby(*standby));
    }
  }
  if (hidden_.empty()) return Step::Next;
  return std::exchange(has_polled_, false) ? Step::Sleep : Step::run(poll(primary));
}

// It also rolls back the standby's copy of the transaction.
SetupQueryPtr VisibilityWait::ask_standby(Backend& standby) {
  std::string sql = committed_among_hidden(snapshot_);
  if (standby.status != 'I') {
    sql.insert(0, "ROLLBACK; ");
    standby.applied = std::min(standby.applied, core_.state.block_version());
  }
  return setup_sql(standby, sql, [this, node = standby.node()](InternalResult& result) {
    core_.transaction.split().confirm(node);
    if (const std::string found = numbers_in(result, ","); !found.empty())
      hidden_ += (hidden_.empty() ? "" : ",") + found;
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
