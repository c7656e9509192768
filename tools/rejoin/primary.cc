#include "tools/rejoin/primary.h"

#include <fmt/ranges.h>

#include "common/base/lsn.h"
#include "common/base/sql_literal.h"
#include "tools/init/init_rejoin.h"
#include "tools/rejoin/report.h"

namespace weir::rejoin {

Primary::Primary(const Settings& login, Peer peer)
    : login_(at_address(login, peer.address)), peer_(std::move(peer)) {}

Status Primary::refresh() {
  if (server_ == nullptr || !server_->run("SELECT"))
    server_ = std::make_unique<SetupConnection>("", with_defaults(login_));
  if (!server_->ok())
    return failure(fmt::format("lost the connection to the primary: {}", server_->error()));
  Peer now = peer_;
  WEIR_TRY(identify(with_defaults(login_), now));
  if (now.system_id != peer_.system_id || now.history != peer_.history ||
      server_->is_standby().value_or(true))
    return failure(fmt::format("{} is no longer the primary", name()));
  peer_ = std::move(now);
  // Checkpoints and the sizes of large databases take long.
  return server_->run("SET statement_timeout = 0");
}

int Primary::version() const {
  return PQserverVersion(server_->get()) / 10000;
}

std::string Primary::setting(const char* name) const {
  return server_->text(fmt::format("SELECT current_setting({})", sql_literal(name)));
}

Settings Primary::standby_conninfo(const std::string& application_name) const {
  Settings conninfo = login_;
  conninfo.emplace("user", PQuser(server_->get()));
  conninfo["application_name"] = application_name;
  conninfo["dbname"] = PQdb(server_->get()); // for sync_replication_slots
  return conninfo;
}

Program Primary::client(std::vector<std::string> argv, const char* option) const {
  Settings conninfo = with_defaults(login_);
  Program program{.argv = std::move(argv), .on_line = show_output()};
  if (conninfo.contains("password")) program.environment["PGPASSWORD"] = conninfo["password"];
  conninfo.erase("password");
  conninfo.erase("sslpassword");
  program.argv.insert(program.argv.end(), {option, format_conninfo(conninfo)});
  return program;
}

bool Primary::has_wal_from(std::uint64_t lsn, std::uint64_t segment_size) const {
  const std::uint64_t segment = lsn - lsn % segment_size;
  const ReplicationLink link(with_defaults(login_));
  return !link.read_wal(segment, 1, timeline_at(peer_.history, lsn)).is_removed;
}

std::string Primary::read_wal(std::uint64_t lsn, std::size_t size) const {
  const ReplicationLink link(with_defaults(login_));
  return link.read_wal(lsn, size, timeline_at(peer_.history, lsn + size - 1)).bytes;
}

std::string Primary::rewind_obstacle() const {
  if (setting("full_page_writes") != "on") return "pg_rewind needs full_page_writes on the primary";
  const auto missing = server_->value(fmt::format(
      "SELECT string_agg(f, ', ') FROM unnest(ARRAY['{}']) f WHERE NOT has_function_privilege(f, 'EXECUTE')",
      fmt::join(tools::kRewindFunctions, "', '")));
  if (!missing) return missing.error().message;
  return missing->empty() ? "" : "pg_rewind needs the EXECUTE privilege on " + *missing;
}

Status Primary::checkpoint_after_promotion() const {
  const auto timeline = server_->value("SELECT timeline_id FROM pg_control_checkpoint()");
  if (version() >= 16 || timeline == std::to_string(peer_.history.back().id)) return {};
  say("requesting a checkpoint on the primary");
  const auto may_checkpoint =
      server_->value("SELECT current_setting('is_superuser')::bool OR "
                     "coalesce(pg_has_role(to_regrole('pg_checkpoint')::oid, 'USAGE'), false)");
  if (may_checkpoint == "t") return server_->run("CHECKPOINT");
  // A base backup begins with a checkpoint, and needs only the REPLICATION attribute.
  WEIR_TRY(
      ReplicationLink(with_defaults(login_))
          .first_row(version() >= 15 ? "BASE_BACKUP (CHECKPOINT 'fast')" : "BASE_BACKUP FAST"));
  return {};
}

// A commit needs no privilege. It must not wait for the synchronous standby that is being rebuilt.
Status Primary::advance_wal() const {
  return server_->run("BEGIN; SET LOCAL synchronous_commit = local; SELECT txid_current(); COMMIT");
}

std::optional<std::uint64_t> Primary::tablespace_size(const std::string& oid) const {
  // Every role may measure the tablespace of its own database, with all databases in it.
  auto size = server_->value(
      oid.empty() ? "SELECT pg_tablespace_size('pg_default')"
                  : fmt::format("SELECT pg_tablespace_size({}::oid)", number_in(oid)));
  if (!size) { // the grants for pg_rewind allow this
    size = server_->value(fmt::format(
        "WITH RECURSIVE files (path, size, isdir) AS (SELECT {}::text, 0::int8, true UNION ALL "
        "SELECT path || '/' || name, s.size, s.isdir FROM files, "
        "pg_ls_dir(CASE WHEN isdir THEN path END, true, false) name, "
        "pg_stat_file(path || '/' || name, true) s WHERE name ~ '^([0-9]|PG_{}_[0-9]+$)') "
        "SELECT sum(size) FROM files",
        sql_literal(oid.empty() ? "base" : "pg_tblspc/" + oid), version()));
  }
  return size ? std::optional(number_in(*size)) : std::nullopt;
}

Status Primary::check_senders(int count, const std::string& name) const {
  const auto in_use = server_->value(fmt::format(
      "SELECT count(*) FROM pg_stat_replication WHERE application_name NOT IN ('pgweir rejoin', {})",
      sql_literal(name)));
  if (!in_use)
    return failure("could not count the primary's WAL senders: " + in_use.error().message);
  if (std::cmp_greater_equal(number_in(setting("max_wal_senders")) - number_in(*in_use), count))
    return {};
  return failure(fmt::format("the primary has fewer than {} free WAL senders", count),
                 "See pg_stat_replication and max_wal_senders there.");
}

std::uint64_t Primary::visible_size() const {
  return number_in(server_->text("SELECT sum(pg_database_size(oid)) FROM pg_database "
                                 "WHERE has_database_privilege(oid, 'CONNECT')"));
}

Result<Settings> Primary::tablespaces() const {
  const auto rows = server_->rows("SELECT oid, pg_tablespace_location(oid) FROM pg_tablespace "
                                  "WHERE pg_tablespace_location(oid) LIKE '/%'");
  if (!rows) return failure("could not list the primary's tablespaces: " + rows.error().message);
  Settings locations;
  for (const SqlRow& row : *rows) locations[row[0].value_or("")] = row[1].value_or("");
  return locations;
}

std::vector<std::string> Primary::names_in_use() const {
  std::vector<std::string> names{setting("cluster_name"),
                                 value_of(upstream_of(*server_), "application_name")};
  const auto rows = server_->rows("SELECT application_name FROM pg_stat_replication");
  for (const SqlRow& row : rows.value_or(SqlRows{})) names.push_back(row[0].value_or(""));
  return names;
}

Primary::Slot Primary::slot(const std::string& name) const {
  const auto rows =
      server_->rows("SELECT active_pid, restart_lsn FROM pg_replication_slots WHERE slot_name = $1",
                    name.c_str());
  if (!rows || rows->empty()) return {};
  const SqlRow& row = rows->front();
  return {row[0].value_or(""), parse_lsn(row[1].value_or("")).value_or(0), true};
}

Status Primary::check_slot(const std::string& name) const {
  const auto possible = server_->value(fmt::format(
      "SELECT coalesce(bool_or(slot_type = 'physical') FILTER (WHERE slot_name = {}), "
      "count(*) < current_setting('max_replication_slots')::int) FROM pg_replication_slots "
      "WHERE slot_name !~ '^pg_repack_'", // these have their own limit
      sql_literal(name)));
  if (possible == "t") return {};
  return failure(fmt::format("cannot create slot \"{}\" on the primary: {}", name,
                             possible ? "no slot is free, or a logical slot has that name"
                                      : possible.error().message),
                 "See pg_replication_slots and max_replication_slots there.");
}

Status Primary::drop_slot(const std::string& name) const {
  return server_->run(fmt::format("SELECT pg_drop_replication_slot({})", sql_literal(name)));
}

Status Primary::ensure_slot(const std::string& name) const {
  const Status made = server_->run(fmt::format(
      "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = {0} "
      "AND slot_type = 'physical' AND NOT active AND (restart_lsn IS NULL OR wal_status = 'lost'); "
      "SELECT pg_create_physical_replication_slot({0}, true) WHERE NOT EXISTS "
      "(SELECT FROM pg_replication_slots WHERE slot_name = {0} AND slot_type = 'physical')",
      sql_literal(name)));
  if (made) return {};
  return failure(
      fmt::format("could not create slot \"{}\" on the primary: {}", name, made.error().message),
      "See pg_replication_slots and max_replication_slots there.");
}

} // namespace weir::rejoin
