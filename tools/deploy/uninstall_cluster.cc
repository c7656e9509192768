// "pgweir uninstall CONNINFO": removes what init and a running pgweir have stored in the servers.
// Every step can be repeated, and none changes how a standby connects.
#include <algorithm>

#include "cluster/status_file.h"
#include "cluster/synchronous/synchronous_list.h"
#include "common/base/sql_literal.h"
#include "common/config/loader.h"
#include "common/config/topology.h"
#include "tools/deploy/commands.h"
#include "tools/deploy/units.h"
#include "tools/init/init_servers.h"
#include "tools/rejoin/formats.h"
#include "tools/rejoin/report.h"

namespace weir::deploy {
namespace {

using tools::SetupConnection;

constexpr const char* kProxySessions =
    "SELECT coalesce(host(client_addr), 'its own machine') || ', with process ' || pid FROM pg_stat_activity "
    "WHERE {} AND application_name <> 'uninstall' "
    "AND (application_name = 'pgweir service' OR usename IN ('pgweir', 'pgweir_auth'))";
// Leaves out base backups, pg_receivewal and logical replication.
constexpr const char* kStandbySenders =
    "SELECT lower(r.application_name) FROM pg_stat_replication r JOIN pg_stat_activity a USING (pid) "
    "WHERE r.replay_lsn IS NOT NULL AND a.datid IS NULL";
constexpr const char* kListInOwnFile =
    "SELECT setting FROM pg_file_settings WHERE name = 'synchronous_standby_names' "
    "AND sourcefile !~ 'postgresql[.]auto[.]conf$' ORDER BY seqno DESC";
constexpr const char* kMarkSlots =
    "SELECT slot_name FROM pg_replication_slots WHERE restart_lsn IS NULL "
    "AND slot_name ~ '^pgweir_(primary|rejected|detached)_[0-9]+$'";
constexpr const char* kAbsentStandbys =
    "SELECT slot_name FROM pg_replication_slots WHERE NOT active "
    "AND slot_type = 'physical' AND restart_lsn IS NOT NULL";

class ClusterRemoval {
public:
  // `nodes`: how many servers the configuration has, or 0.
  ClusterRemoval(const tools::InitConninfo& conninfo, std::ptrdiff_t nodes)
      : conninfo_(conninfo), nodes_(nodes) {}

  // Changes nothing. `own_list` is the operator's synchronous_standby_names, if pgweir has stored
  // it.
  Status plan(const std::string& own_list) {
    WEIR_TRY(connect_all());
    if (std::ssize(servers_) < nodes_)
      rejoin::say(
          "The configuration has {} nodes. One that is not listed keeps pgweir's settings, so run this command again when it is back.",
          nodes_);
    for (const Server& server : servers_) {
      plan_list(server, server.is_primary ? own_list : "");
      for (const std::string& slot : column(server, kMarkSlots))
        add(server, {}, fmt::format("SELECT pg_drop_replication_slot({})", sql_literal(slot)));
    }
    for (const char* role : {"pgweir_auth", "pgweir", "pgweir_rejoin"}) WEIR_TRY(plan_role(role));
    if (error_) return fail(*error_);
    return {};
  }

  Status apply() const {
    if (!prerequisites_.empty())
      return rejoin::refusal("nothing was changed, because of the lines that begin with \"First\"");
    for (const Step& step : steps_) {
      if (const Status done = run(step, step.sql); !done)
        return rejoin::failure(done.error().message, "Fix the cause, and run the command again.");
    }
    return {};
  }

  void show() const {
    for (const std::string& one : prerequisites_) rejoin::say("First: {}.", one);
    for (const Step& step : steps_)
      rejoin::say("{}{}: {}", step.server->name(), step.database.empty() ? "" : '/' + step.database,
                  step.sql);
  }
  bool empty() const { return steps_.empty(); }

private:
  struct Server {
    SetupConnection connection;
    bool is_primary = false;
    bool as_superuser = false;
    bool has_managed_list = false;
    std::string name() const {
      return fmt::format("{}:{}", PQhost(connection.get()), PQport(connection.get()));
    }
  };
  struct Step {
    const Server* server;
    std::string database; // empty: any
    std::string sql;
  };

  SetupConnection connect(rejoin::Settings address) const {
    address.insert({{"target_session_attrs", "any"}, {"application_name", "uninstall"}});
    return conninfo_.connect(address);
  }

  Status run(const Step& step, const std::string& sql) const {
    const SetupConnection& open = step.server->connection;
    std::optional<SetupConnection> other;
    if (!step.database.empty())
      other = connect(
          {{"host", PQhost(open.get())}, {"port", PQport(open.get())}, {"dbname", step.database}});
    if (other && !other->ok()) return rejoin::refusal(other->error());
    const Status outcome =
        other ? other->run("SET client_min_messages = error; " + sql) : open.run(sql);
    if (outcome) return {};
    return rejoin::refusal(
        fmt::format("{}: {}: {}", step.server->name(), step.sql, outcome.error().message));
  }

  // A failed query fails the plan, because it could hide a reason to keep something.
  std::vector<std::string> column(const Server& server, const std::string& sql) {
    const auto rows = server.connection.rows(sql);
    if (!rows) error_ = rejoin::refusal(server.name() + ": " + rows.error().message).error();
    std::vector<std::string> values;
    for (const SqlRow& row : rows.value_or(SqlRows())) values.push_back(row.at(0).value_or(""));
    return values;
  }
  std::string first(const Server& server, const std::string& sql) {
    const std::vector<std::string> values = column(server, sql);
    return values.empty() ? "" : values.front();
  }
  void add(const Server& server, std::string database, std::string sql) {
    steps_.push_back({&server, std::move(database), std::move(sql)});
  }
  const Server& primary() const { return *std::ranges::find_if(servers_, &Server::is_primary); }

  Status connect_all() {
    for (const tools::InitNode& host : conninfo_.listed_hosts())
      servers_.push_back({connect({{"host", host.host}, {"port", std::to_string(host.port)}})});
    if (servers_.empty()) servers_.push_back({connect({})});
    std::size_t streaming = 0;
    for (Server& server : servers_) {
      WEIR_TRY(examine(server));
      // A managed service has standbys that its users cannot reach.
      if (server.as_superuser) streaming += column(server, kStandbySenders).size();
    }
    if (std::ranges::count_if(servers_, &Server::is_primary) != 1)
      return rejoin::refusal("exactly one of the servers must be a primary",
                             "List all servers, and run pgweir rejoin on an old primary first.");
    if (streaming >= servers_.size())
      return rejoin::refusal("a standby streams that the connection string does not list",
                             "List all servers: host=PRIMARY,STANDBY,STANDBY.");
    return {};
  }

  Status examine(Server& server) {
    if (!server.connection.ok())
      return rejoin::refusal(
          server.connection.error(),
          "Start that server, or leave it out and run the command again when it is back.");
    server.is_primary = first(server, "SELECT pg_is_in_recovery()") == "f";
    server.as_superuser = first(server, "SHOW is_superuser") == "on";
    if (server.connection.cluster().value_or("") !=
        servers_.front().connection.cluster().value_or(""))
      return rejoin::refusal(server.name() + " belongs to another cluster");
    if (const std::string proxy = first(server, fmt::format(kProxySessions, kIsLiveSession));
        !proxy.empty())
      prerequisites_.push_back(
          fmt::format("pgweir is connected to {} from {}. Stop that proxy", server.name(), proxy));
    // Without pgweir's roles, it would keep the server from starting.
    const std::string drop_in = server.connection.text(installed_drop_ins_sql());
    if (!drop_in.empty())
      prerequisites_.push_back(fmt::format("{} has {}. Run pgweir uninstall --server --apply there",
                                           server.name(), drop_in));
    const std::string list = first(server, "SHOW synchronous_standby_names");
    server.has_managed_list = !list.empty() && cluster::is_managed_list(list);
    if (server.has_managed_list && !server.as_superuser)
      return rejoin::refusal("removing pgweir's synchronous_standby_names needs a superuser");
    return {};
  }

  void plan_list(const Server& server, const std::string& own_list) {
    if (!server.has_managed_list) return;
    const std::string earlier = own_list.empty() ? first(server, kListInOwnFile) : own_list;
    const cluster::SynchronousList list = cluster::parse_synchronous_list(earlier);
    const auto confirms = [&list](const std::string& name) { return list.matches(name); };
    const bool would_hang =
        server.is_primary && !earlier.empty() &&
        std::ranges::count_if(column(server, kStandbySenders), confirms) < list.required;
    for (const std::string& name : column(server, kStandbySenders)) {
      if (!earlier.empty() && !confirms(name))
        rejoin::say(
            "Your synchronous_standby_names omits the standby \"{}\", which cannot confirm commits then.",
            name);
    }
    if (server.is_primary && !earlier.empty())
      rejoin::say("Check synchronous_standby_names on each standby before you promote it.");
    if (would_hang)
      rejoin::say(
          "Your synchronous_standby_names, '{}', is not restored, because too few standbys stream under these names.",
          earlier);
    if (server.is_primary && (would_hang || earlier.empty()))
      rejoin::say("Replication becomes asynchronous.");
    add(server, {},
        would_hang || !own_list.empty() ? "ALTER SYSTEM SET synchronous_standby_names = " +
                                              sql_literal(would_hang ? "" : own_list)
                                        : "ALTER SYSTEM RESET synchronous_standby_names");
    add(server, {}, "SELECT pg_reload_conf()");
  }

  // Empty if the role can go.
  std::string replication_as(const std::string& role) {
    if (role == "pgweir_rejoin" && std::ssize(servers_) < nodes_)
      return "a node that is not listed may replicate as that role";
    for (const Server& server : servers_) {
      if (std::ranges::count(column(server, "SELECT usename FROM pg_stat_replication"), role) > 0)
        return "a standby replicates as that role";
      if (!server.as_superuser) continue;
      const auto login = rejoin::primary_conninfo_in(first(server, "SHOW primary_conninfo"));
      if (!server.is_primary && rejoin::value_of(login, "user") == role)
        return fmt::format("it is in the primary_conninfo of {}", server.name());
      const std::string slot = role == "pgweir_rejoin" ? first(server, kAbsentStandbys) : "";
      if (!slot.empty())
        return fmt::format("the absent standby of slot {} may replicate as that role", slot);
    }
    return {};
  }

  Status plan_role(const std::string& role) {
    const Server& server = primary();
    if (first(server, fmt::format("SELECT to_regrole('{}')", role)).empty()) return {};
    const std::string uses = fmt::format("FROM pg_shdepend WHERE refobjid = '{}'::regrole", role);
    if (!column(server, "SELECT 1 " + uses + " AND deptype = 'o'").empty()) {
      rejoin::say("The role {} stays, because it owns objects.", role);
      return {};
    }
    if (const std::string reason = replication_as(role); !reason.empty()) {
      rejoin::say("The role {} stays, because {}.", role, reason);
      return {};
    }
    std::string sql = server.as_superuser ? "" : fmt::format("GRANT {} TO CURRENT_USER; ", role);
    if (role == "pgweir_auth")
      sql +=
          "DROP FUNCTION IF EXISTS pgweir_auth.lookup(name); DROP SCHEMA IF EXISTS pgweir_auth; ";
    sql += "DROP OWNED BY " + role;
    for (
        const std::string& database : column(
            server,
            "SELECT datname FROM pg_database WHERE datname = current_database() OR oid IN (SELECT dbid " +
                uses + ')')) {
      add(server, database, sql);
      WEIR_TRY(run(steps_.back(), "BEGIN; " + sql + "; ROLLBACK"));
    }
    add(server, {}, "DROP ROLE " + role);
    return {};
  }

  const tools::InitConninfo& conninfo_;
  const std::ptrdiff_t nodes_;
  std::vector<Server> servers_;
  std::vector<Step> steps_;
  std::vector<std::string> prerequisites_; // of apply(); the plan can be shown without them
  std::optional<Error> error_;
};

} // namespace

Status uninstall_from_cluster(const Options& options) {
  const auto conninfo = tools::InitConninfo::create(options.target);
  if (!conninfo) return fail(conninfo.error());
  const config::LoadRequest request{fs::absolute(options.config_file), {}, {}};
  const auto config = config::load(request).config;
  if (config == nullptr)
    rejoin::say(
        "Without {}, a list of standbys that you had set with ALTER SYSTEM is not restored.",
        request.path);
  ClusterRemoval removal(*conninfo, config != nullptr ? config::configured_nodes(*config) : 0);
  WEIR_TRY(removal.plan(config != nullptr ? cluster::own_list_in(stored_status(*config)) : ""));
  removal.show();
  if (options.apply) WEIR_TRY(removal.apply());
  say_uninstall_result(options, removal.empty());
  return {};
}

void say_uninstall_result(const Options& options, bool plan_is_empty) {
  const char* result = options.apply ? "Done." : "Nothing was changed. To do this, add --apply.";
  rejoin::say("{}", plan_is_empty ? "There is nothing to remove." : result);
}

} // namespace weir::deploy
