#include "child/session/local/local_executor.h"

#include "child/admin/exact_show.h"
#include "child/admin/pgpool_command.h"
#include "child/admin/show_parameters.h"
#include "common/base/lsn.h"
#include "common/base/sqlstate.h"
#include "common/config/indexed.h"
#include "common/config/parameter.h"
#include "common/config/removed.h"
#include "common/config/sensitive.h"
#include "common/wire/encode.h"
#include "common/wire/frontend.h"
#include "lb/explain.h"
#include "parser/own_command.h"

namespace weir::child {
namespace {

// The parameter that a session is to set or reset.
Result<const config::Parameter*> settable(std::string_view name) {
  const config::Parameter* parameter = config::find_parameter(name);
  if (parameter != nullptr) return parameter;
  if (!config::Indexed::is_indexed(name)) return fail(admin::no_such_parameter(name));
  return fail(make_error(sqlstate::kCantChangeRuntimeParam,
                         "invalid Context, value for parameter \"" + std::string(name) +
                             "\" cannot be changed",
                         "It is set in the configuration file and needs a reload."));
}

// What must be said of a parameter that is set and does nothing.
std::optional<Error> without_effect(const config::Parameter& parameter) {
  if (parameter.effect == config::Effect::Now) return std::nullopt;
  Error warning = make_error(sqlstate::kWarning,
                             "parameter \"" + std::string(parameter.name) + "\" has no effect",
                             std::string(parameter.documentation));
  warning.severity = Severity::Warning;
  return warning;
}

std::vector<int> standby_route_nodes(const SessionCore& core, const ReadBalancer& balancer) {
  const ClientContext& client = core.client;
  if (!core.connections.empty()) return {core.connections.all().front()->node()};
  std::vector<int> nodes;
  const lb::NodeSet usable = balancer.usable_standbys();
  const bool falls_back = usable.none() && client.route().client.standby_fallback;
  for (int id = 0; id < client.nodes().count; ++id) {
    if (falls_back ? id == client.nodes().primary : usable[static_cast<std::size_t>(id)])
      nodes.push_back(id);
  }
  return nodes;
}

} // namespace

bool LocalExecutor::handles(const Batch& batch) const {

  bool any = false;
  for (const BatchItem& item : batch.items) {
    if (is_one_of(item.what, Sent::Sync, Sent::Close) && item.statement == nullptr) continue;
    const parser::Statement* only = only_statement(item.text_facts());
    if (only == nullptr || only->kind != parser::StatementKind::PoolShow) return false;
    // A server of its own may be a standby, and can wait itself.
    if (parser::waits_for_lsn(*only) && !client_.servers->replicates()) return false;
    any = true;
  }
  return any && batch.end != Batch::End::Oversize;
}

bool LocalExecutor::awaits_sample(const Batch& batch) const {
  if (batch.any_executed(parser::waits_for_lsn) && causal_.primary_lsn() == 0) {
    const Cluster& cluster = client_.services.cluster;
    return !cluster.lacks_check_login() && !cluster.positions().unavailable();
  }
  return batch.any_executed([](auto& one) { return one.identifier == CausalReads::kLastLsn; }) &&
         client_.servers->knows_roles() && !causal_.last_lsn();
}

Result<LocalAnswer> LocalExecutor::show_last_lsn() const {
  const std::optional<std::uint64_t> lsn = causal_.last_lsn();
  if (!lsn)
    return fail(make_error(sqlstate::kObjectNotInPrerequisiteState,
                           "the primary's WAL position is unknown", {},
                           "This requires streaming replication and a working sr_check_user."));
  return LocalAnswer{
      {{{std::string(CausalReads::kLastLsn)}}, {admin::Row{format_lsn(*lsn)}}}, "SHOW", {}};
}

std::optional<Error> LocalExecutor::refusal(const Batch& batch) const {
  std::optional<Error> error;
  batch.any_executed([&](const parser::Statement& command) {
    if (!parser::waits_for_lsn(command) || core_.transaction.status() == 'E') return false;
    if (const auto lsn = awaited_lsn(command); !lsn) error = lsn.error();
    return error.has_value();
  });
  return error;
}

// Nothing for NO_THROW with a position that the primary has not reached.
Result<std::optional<std::uint64_t>>
LocalExecutor::awaited_lsn(const parser::Statement& command) const {
  constexpr std::size_t kLongestShown = 64;
  // pg_current_wal_insert_lsn() can point past the header of a page that is still empty.
  constexpr std::uint64_t kLongestPageHeader = 40;
  const std::optional<std::uint64_t> lsn = parse_lsn(command.argument);
  if (!lsn)
    return fail(make_error("22P02", fmt::format("invalid input syntax for type pg_lsn: \"{}\"",
                                                command.argument.substr(0, kLongestShown))));
  if (!core_.transaction.idle() && !core_.transaction.deferred() && !router_.takes_new_snapshot())
    return fail(make_error(sqlstate::kObjectNotInPrerequisiteState,
                           "WAIT FOR LSN cannot run in a transaction that may have a snapshot", {},
                           "Run it before BEGIN."));
  const std::uint64_t primary = causal_.primary_lsn();
  if (primary == 0) return lsn;
  if (*lsn <= primary + kLongestPageHeader) return std::min(*lsn, primary);
  if (command.identifier == parser::kWaitForLsnNoThrow) return std::nullopt;
  return fail(make_error(sqlstate::kQueryCanceled,
                         fmt::format("the primary has not reached LSN {}", format_lsn(*lsn)),
                         fmt::format("Its WAL ends at {}.", format_lsn(primary)),
                         "The position may be of another cluster, or lost in a failover."));
}

// It returns without waiting for a standby: each later read waits for one or runs on the primary.
Result<LocalAnswer> LocalExecutor::wait_for_lsn(const parser::Statement& command) {
  const auto lsn = awaited_lsn(command);
  if (!lsn) return fail(lsn.error());
  causal_.require_lsn(lsn->value_or(0));
  return LocalAnswer{{{{"status"}}, {admin::Row{*lsn ? "success" : "timeout"}}}, "WAIT", {}};
}

// With the values for the session's database and user.
config::Config LocalExecutor::shown_config() const {
  config::Config shown = client_.config();
  shown.causal_reads =
      config::kEnumWords<config::CausalMode>.at(static_cast<std::size_t>(client_.causal_mode()));
  shown.transaction_routing = config::kEnumWords<config::TransactionRouting>.at(
      static_cast<std::size_t>(client_.transaction_routing()));
  return client_.is_administrator() ? shown : config::without_sensitive_values(shown);
}

LocalReply LocalExecutor::execute(const Batch& batch, std::string& out) {
  bool ran = false;
  for (std::size_t i = std::exchange(next_item_, 0); i < batch.items.size(); ++i) {
    const BatchItem& item = batch.items[i];
    if (ran && item.what != Sent::Sync) {
      next_item_ = i;
      return LocalReply::Partial;
    }
    // Describe is as expensive as Execute for some commands.
    ran = item.executes() || is_one_of(item.what, Sent::DescribeStatement, Sent::DescribePortal);
    const bool has_portal =
        !item.of_statement && !is_one_of(item.what, Sent::Query, Sent::Parse, Sent::Sync);
    LocalPortal portal = has_portal ? take_portal(item.name) : LocalPortal();
    if (const Status status = answer(batch, item, portal, out); !status) {
      wire::encode_error(out, status.error());
      return LocalReply::Failed;
    }
    statements_.on_local(item);
    if (!has_portal || item.what == Sent::Close) continue;
    memory_ += item.name.size() + portal.memory();
    portals_.emplace(item.name, std::move(portal));
  }
  return LocalReply::Done;
}

LocalPortal LocalExecutor::take_portal(std::string_view name) {
  auto node = portals_.extract(std::string(name));
  if (node.empty()) return LocalPortal();
  memory_ -= name.size() + node.mapped().memory();
  return std::move(node.mapped());
}

Status LocalExecutor::answer(const Batch& batch, const BatchItem& item, LocalPortal& portal,
                             std::string& out) {
  if (item.what == Sent::Bind) portal = LocalPortal(result_formats(batch.body(item)));
  if (is_one_of(item.what, Sent::Parse, Sent::Bind, Sent::Close, Sent::Sync)) {
    encode_empty_reply(out, item.what);
    return {};
  }
  if (item.executes()) return fetch(batch, item, portal, out);
  const auto columns = describe(*only_statement(item.text_facts()));
  if (!columns) return fail(columns.error());
  encode_description(out, *columns, item.of_statement ? nullptr : &portal);
  return {};
}

Status LocalExecutor::fetch(const Batch& batch, const BatchItem& item, LocalPortal& portal,
                            std::string& out) {
  if (core_.transaction.status() == 'E') return fail(in_failed_transaction());
  if (!portal.executed()) {
    Result<LocalAnswer> result = run(batch, *only_statement(item.text_facts()));
    if (!result) return fail(result.error());
    portal.set_result(out, std::move(*result), !batch.extended());
  }
  const auto limit =
      static_cast<std::size_t>(item.limited ? wire::parse_execute(batch.body(item))->max_rows : 0);
  const std::size_t count = portal.fetch(out, limit);
  if (item.limited && count == limit) {
    wire::encode_portal_suspended(out); // as on a server, even if no row is left
  } else {
    wire::encode_command_complete(out, portal.tag().empty() ? fmt::format("SELECT {}", count)
                                                            : portal.tag());
  }
  return {};
}

// Pgpool-II chooses a session's node at login, so its SHOW POOL_NODES always marks one.
int LocalExecutor::load_balance_node(std::string_view command) {
  const bool must_mark =
      admin::show_command(command) == admin::ShowCommand::Nodes &&
      admin::pgpool_form(client_.config(), client_.identity.database) == admin::ShowForm::Exact;
  if (balancer_.node() >= 0 || !must_mark) return balancer_.node();
  if (client_.standby_only) return balancer_.choose(true).node;
  return client_.policy().load_balance() && !client_.primary_only() ? balancer_.choose(false).node
                                                                    : client_.nodes().primary;
}

// Adds the possible nodes and the facts to the router's decision for `text` in place of the batch.
// Has no effect on the session.
RouteAnswer LocalExecutor::explain_route(const Batch& batch, std::string_view text) const {
  constexpr std::size_t kMaxNames = 100;
  Resolver& resolver = client_.services.resolver;
  resolver.refresh();
  const Resolution& resolution = core_.parsing.resolve(core_.parsing.parse(text));
  const Router::Preview route = router_.preview(batch, resolution, client_.keeps_on_primary(text));

  RouteAnswer answer;
  answer.target = route.target;
  answer.nodes = balancer_.candidates(route.target, route.current_node, route.lagging);
  const auto is_primary = [&](int node) { return node == client_.nodes().primary; };
  if (std::ranges::all_of(answer.nodes, is_primary) &&
      answer.nodes != balancer_.candidates(route.target, route.current_node, {}))
    answer.target = {.scope = lb::Scope::Primary,
                     .reason = lb::Reason::NotReplayed,
                     .cause = lb::Reason::NotReplayed};
  if (client_.standby_only) {
    answer.target = lb::standby_route_target();
    answer.nodes = standby_route_nodes(core_, balancer_);
  }
  const parser::Statement* only = only_statement(resolution.facts);
  const bool is_empty = only != nullptr && only->kind == parser::StatementKind::Empty;
  answer.statements = is_empty ? 0 : route.item.facts->statements.size();
  for (const parser::StatementFacts* facts : {route.item.facts, route.item.executed}) {
    if (facts == nullptr) continue;
    for (auto& name : lb::explain_names(*facts, resolver.input(core_.parsing.id()),
                                        client_.policy(), resolver.catalog(), kMaxNames + 1))
      answer.names.push_back(std::move(name));
  }
  answer.more_names = answer.names.size() > kMaxNames;
  if (answer.more_names) answer.names.resize(kMaxNames);
  answer.session = lb::explain_session(route.session);
  answer.dry_run = client_.config().routing_dry_run;
  answer.cache = cache_.explain(text);
  return answer;
}

Result<LocalAnswer> LocalExecutor::run(const Batch& batch, const parser::Statement& command) {
  if (command.identifier == "pgpool") return run_pgpool(command.argument);
  if (command.identifier == CausalReads::kLastLsn) return show_last_lsn();
  if (parser::waits_for_lsn(command)) return wait_for_lsn(command);
  if (command.identifier == "route")
    return LocalAnswer{show_route(explain_route(batch, command.argument)), {}, {}};
  Result<admin::Rowset> rows =
      run_show(client_.services.console, client_.identity.database, command.identifier,
               load_balance_node(command.identifier), client_.is_administrator());
  if (!rows) return fail(rows.error());
  return LocalAnswer{std::move(*rows), {}, {}};
}

Result<std::vector<admin::Column>> LocalExecutor::describe(const parser::Statement& command) const {
  if (command.identifier == "route") return route_columns();
  if (parser::waits_for_lsn(command)) return std::vector<admin::Column>{{"status"}};
  if (command.identifier == CausalReads::kLastLsn)
    return std::vector<admin::Column>{{command.identifier}};
  if (command.identifier != "pgpool")
    return describe_show(client_.config(), client_.identity.database, command.identifier);
  const auto parsed = admin::parse_pgpool(command.argument);
  if (!parsed) return fail(parsed.error());
  if (parsed->kind != admin::PgpoolCommand::Kind::Show) return std::vector<admin::Column>{};
  auto rows = admin::show_parameters(client_.config(), parsed->name);
  if (!rows) return fail(rows.error());
  return std::move(rows->columns);
}

// It counts as a write that only the results of this query string depend on, so all children see
// it.
LocalAnswer LocalExecutor::delete_cached(std::string_view text) const {
  Error notice = make_error(sqlstate::kSuccessfulCompletion, "query cache is not enabled");
  notice.severity = Severity::Notice;
  if (client_.route().client.caches_results) {
    const std::array key{query_string_key(client_.catalog(), text)};
    client_.services.recent_tables.note(key, monotonic_milliseconds(monotonic_now()));
    notice.message = fmt::format("query cache deleted. query: \"{}\"", text);
  }
  return {{}, "SET", {std::move(notice)}};
}

Result<LocalAnswer> LocalExecutor::run_pgpool(std::string_view words) {
  using Kind = admin::PgpoolCommand::Kind;
  const auto command = admin::parse_pgpool(words);
  if (!command) return fail(command.error());
  if (command->kind == Kind::Show) {
    auto rows = admin::show_parameters(shown_config(), command->name);
    if (!rows) return fail(rows.error());
    return LocalAnswer{std::move(*rows), {}, {}};
  }
  if (command->kind == Kind::DeleteCached) return delete_cached(command->value);
  if (command->kind == Kind::ResetAll) {
    overrides_.reset_all();
    return LocalAnswer{{}, "RESET", {}};
  }
  const bool set = command->kind == Kind::Set;
  if (config::has_removed_values(command->name) &&
      config::find_parameter(command->name) == nullptr) {
    if (set) WEIR_TRY(config::check_removed(command->name, command->value).value_or(Status()));
    return LocalAnswer{{}, "SET", {}};
  }
  const auto parameter = settable(command->name);
  if (!parameter) return fail(parameter.error());
  const config::Config& base = client_.services.runtime.config();
  const bool administrator = client_.is_administrator();
  WEIR_TRY(set ? overrides_.set(base, **parameter, command->value, administrator)
               : overrides_.reset(base, **parameter, administrator));
  LocalAnswer result{{}, "SET", {}};
  if (auto warning = without_effect(**parameter); warning && set)
    result.notices.push_back(std::move(*warning));
  return result;
}

} // namespace weir::child
