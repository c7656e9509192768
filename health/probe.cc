#include "health/probe.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <iterator>
#include <utility>

#include "common/base/service_settings.h"
#include "common/base/unique_fd.h"
#include "health/judge.h"
#include "health/node_addresses.h"

namespace weir::health {
namespace {

// A role without pg_read_all_stats sees only whether there is a WAL receiver.
constexpr const char* kQuestion =
    "SELECT pg_catalog.pg_is_in_recovery(), CASE WHEN pg_catalog.pg_is_in_recovery() "
    "THEN GREATEST(pg_catalog.pg_last_wal_receive_lsn(), pg_catalog.pg_last_wal_replay_lsn()) - '0/0'::pg_catalog.pg_lsn "
    "ELSE pg_catalog.pg_current_wal_lsn() - '0/0'::pg_catalog.pg_lsn END, "
    "pg_catalog.current_setting('max_connections'), "
    // reserved_connections exists from PostgreSQL 16 on
    "pg_catalog.current_setting('superuser_reserved_connections')::pg_catalog.int4 + "
    "COALESCE(pg_catalog.current_setting('reserved_connections', true)::pg_catalog.int4, 0), "
    "pg_catalog.pg_last_wal_replay_lsn() - '0/0'::pg_catalog.pg_lsn, "
    "(EXTRACT(EPOCH FROM pg_catalog.clock_timestamp() - pg_catalog.pg_last_xact_replay_timestamp()) * 1000000)::pg_catalog.int8, "
    "(SELECT w.status IS NULL OR w.status = 'streaming' FROM pg_catalog.pg_stat_wal_receiver w), "
    "CASE WHEN pg_catalog.pg_is_in_recovery() THEN (SELECT w.received_tli FROM pg_catalog.pg_stat_wal_receiver w) "
    "ELSE ('x' || pg_catalog.left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 8))::pg_catalog.bit(32)::pg_catalog.int4 END, "
    "pg_catalog.current_setting('synchronous_standby_names') <> '', pg_catalog.txid_snapshot_xmax(pg_catalog.txid_current_snapshot())";

// With the one above in a string of two statements. A walsender is a connection: there are not
// many.
constexpr const char* kReplicationQuestion =
    "; SELECT application_name, state, sync_state, (EXTRACT(EPOCH FROM replay_lag) * 1000000)::pg_catalog.int8 "
    "FROM pg_catalog.pg_stat_replication";

// Likewise. The column's name tells its rows apart from the others.
constexpr const char* kPidsQuestion =
    "; SELECT pid AS living FROM pg_catalog.pg_stat_activity WHERE pid IN (";
constexpr const char* kLiving = "living";

// Likewise. Who may not see the application's name of others counts their services as clients.
constexpr const char* kClientsQuestion =
    "; SELECT pg_catalog.count(*) FILTER (WHERE application_name IS DISTINCT FROM 'pgweir service') AS clients, pg_catalog.count(*) "
    "FROM pg_catalog.pg_stat_activity WHERE datid IS NOT NULL AND usesysid IS NOT NULL AND backend_type IS DISTINCT FROM 'parallel worker'";
constexpr const char* kClients = "clients";

// Ends a server process, if the check user may: else the whole string would fail. Its column's name
// is nobody's.
constexpr const char* kEndQuestion =
    "; SELECT pg_catalog.pg_terminate_backend(a.pid) AS ended FROM pg_catalog.pg_stat_activity a JOIN pg_catalog.pg_roles r ON r.oid = a.usesysid "
    "WHERE a.pid = {} AND a.backend_start < pg_catalog.clock_timestamp() - pg_catalog.make_interval(secs => {}) "
    "AND ((SELECT rolsuper FROM pg_catalog.pg_roles WHERE rolname = current_user) "
    "OR (NOT r.rolsuper AND (pg_catalog.pg_has_role(a.usesysid, 'USAGE') OR pg_catalog.pg_has_role('pg_signal_backend', 'USAGE'))))";

// Once a connection, and last, since some providers forbid it. The timeline is for a standby that
// receives nothing, and only for a user who will be told the next one.
constexpr const char* kControlQuestion =
    "; SELECT s.system_identifier, CASE WHEN pg_catalog.pg_has_role('pg_read_all_stats', 'USAGE') THEN r.min_recovery_end_timeline END "
    "FROM pg_catalog.pg_control_system() s, pg_catalog.pg_control_recovery() r";
constexpr const char* kSystem = "system_identifier";

constexpr int kFields = 10;
constexpr int kReplicationFields = 4;

// A number that may be missing, or, of a clock that is behind the primary's, negative.
std::int64_t microseconds_in(const PGresult* result, int row, int column) {
  if (PQgetisnull(result, row, column) != 0) return -1;
  const std::int64_t value = std::strtoll(PQgetvalue(result, row, column), nullptr, 10);
  return value < 0 ? 0 : value;
}

// The SQLSTATE at the end of a message of verbosity PQERRORS_SQLSTATE ("FATAL:  53300"); empty if
// there is none.
std::string sqlstate_in(const char* message) {
  std::string text = message != nullptr ? message : "";
  while (!text.empty() && std::isspace(static_cast<unsigned char>(text.back())) != 0)
    text.pop_back();
  if (text.size() < 7) return {};
  const std::string last = text.substr(text.size() - 5);
  for (char c : last) {
    if (std::isdigit(static_cast<unsigned char>(c)) == 0 && (c < 'A' || c > 'Z')) return {};
  }
  return text[text.size() - 6] == ' ' ? last : std::string();
}

// Where a connect fails like this nobody is there to refuse it, and connections that exist never
// end by themselves.
bool is_unreachable(const std::string& message) {
  for (const int error : {EHOSTUNREACH, ENETUNREACH, EHOSTDOWN, ETIMEDOUT}) {
    if (message.find(std::strerror(error)) != std::string::npos) return true;
  }
  return false;
}

std::string one_line(const char* message) {
  std::string text = message != nullptr ? message : "";
  for (char& c : text) c = c == '\n' ? ' ' : c;
  while (!text.empty() && text.back() == ' ') text.pop_back();
  return text;
}

} // namespace

Probe::Probe(EventLoop& loop, Done done) : loop_(loop), done_(std::move(done)) {
  deadline_.set(loop, [this] {
    ProbeAnswer answer;
    answer.answer = shmem::Answer::Silent;
    answer.fresh = !(state_ == State::Asking && reused_);
    answer.asked = asked_;
    close();
    finish(std::move(answer));
  });
}

Probe::~Probe() {
  close();
}

void Probe::close() {
  read_.release();
  write_.release();
  deadline_.disarm();
  connection_.reset();
  results_.clear();
  bare_.reset();
  state_ = State::Closed;
}

void Probe::ask(const ProbeTarget& target) {
  if (state_ != State::Closed && state_ != State::Idle) return;
  const bool same = target.address == target_.address && target.port == target_.port &&
                    target.user == target_.user && target.database == target_.database &&
                    target.tls == target_.tls;
  target_ = target;
  if (state_ == State::Idle && same) {
    reused_ = true;
    return query();
  }
  close();
  connect();
}

void Probe::connect() {
  reused_ = false;
  begun_ = asked_ = monotonic_now();
  untried_ = target_.other_addresses.size();
  first_failure_.reset();
  connect_to_address();
}

void Probe::connect_to_address() {
  reached_ = tls_begun_ = false;
  if (target_.user.empty()) return connect_bare();
  state_ = State::Connecting;
  deadline_.arm(target_.connect_timeout);
  connection_.reset(PQconnectStart(security::service_conninfo(target_).c_str()));
  if (connection_ == nullptr || PQstatus(connection_.get()) == CONNECTION_BAD)
    return connect_failed();
  PQsetErrorVerbosity(connection_.get(), PQERRORS_SQLSTATE);
  watch(true);
}

void Probe::watch(bool write) {
  const int fd = PQsocket(connection_.get());
  read_.release();
  write_.release();
  if (fd < 0) return;
  if (write) {
    write_.watch_write(loop_, fd, [this] { poll(); });
    write_.arm();
  } else {
    read_.watch_read(loop_, fd, [this] { state_ == State::Connecting ? poll() : on_ready(); });
  }
}

void Probe::poll() {
  tls_begun_ = tls_begun_ || PQsslInUse(connection_.get()) != 0;
  switch (PQconnectPoll(connection_.get())) {
  // it waits for the server's first word
  case PGRES_POLLING_READING: reached_ = true; return watch(false);
  case PGRES_POLLING_WRITING: return watch(true);
  case PGRES_POLLING_OK:
    if (target_.login_only) {
      ProbeAnswer answer;
      answer.answer = shmem::Answer::Ok;
      answer.fresh = true;
      close();
      return finish(std::move(answer));
    }
    PQsetnonblocking(connection_.get(), 1);
    PQsetNoticeProcessor(
        connection_.get(), [](void*, const char*) {}, nullptr);
    return set_up();
  default: return connect_failed();
  }
}

void Probe::connect_failed() {
  ProbeAnswer answer;
  const char* message =
      connection_ != nullptr ? PQerrorMessage(connection_.get()) : "out of memory";
  const std::string sqlstate = sqlstate_in(message);
  answer.text = one_line(message);
  answer.fresh = true;
  const bool wants_password =
      connection_ != nullptr && PQconnectionNeedsPassword(connection_.get()) != 0;
  if (wants_password) {
    answer.answer = shmem::Answer::BadCredentials;
  } else if (!sqlstate.empty()) {
    answer.answer = answer_of_sqlstate(sqlstate.c_str());
    const bool refused = answer.answer == shmem::Answer::BadCredentials;
    // With sslmode=prefer this may be the answer to a second attempt, without TLS.
    answer.tls_failed = refused && is_tls_failure(answer.text, false);
    if (refused && !answer.tls_failed) answer.text = "the server answers with SQLSTATE " + sqlstate;
  } else if (target_.tls != nullptr && reached_ && !is_unreachable(answer.text) &&
             is_tls_failure(answer.text, tls_begun_)) {
    answer.answer = shmem::Answer::BadCredentials; // the server is alive: no failover
    answer.tls_failed = true;
  } else {
    answer.answer = is_unreachable(answer.text) ? shmem::Answer::Silent
                    : reached_                  ? shmem::Answer::Garbled
                                                : shmem::Answer::Refused;
  }
  if (answer.tls_failed) answer.text = "TLS failed: " + std::string(libpq_cause(answer.text));
  close();
  finish(std::move(answer));
}

void Probe::set_up() {
  state_ = State::SettingUp;
  deadline_.arm(target_.query_timeout);
  const std::string sql =
      service_settings_sql({.server_version = PQserverVersion(connection_.get())});
  if (PQsendQuery(connection_.get(), sql.c_str()) == 0) return on_ready();
  watch(false);
}

void Probe::query() {
  state_ = State::Asking;
  deadline_.arm(target_.query_timeout);
  asked_ = monotonic_now();
  if (reused_) begun_ = asked_;
  std::string question = kQuestion;
  if (target_.replication) question += kReplicationQuestion;
  for (std::size_t i = 0; i < target_.pids.size(); ++i)
    fmt::format_to(std::back_inserter(question), "{}{}", i == 0 ? kPidsQuestion : ", ",
                   target_.pids[i]);
  if (!target_.pids.empty()) question += ')';
  question += kClientsQuestion;
  for (const auto& [pid, ago] : target_.end)
    fmt::format_to(std::back_inserter(question), fmt::runtime(kEndQuestion), pid,
                   static_cast<double>(ago) / 1000);
  if (!reused_) question += kControlQuestion;
  if (PQsendQuery(connection_.get(), question.c_str()) == 0) return on_ready();
  watch(false);
  if (PQflush(connection_.get()) != 0) {
    // A question of a kilobyte that does not fit into an idle socket: the peer has gone.
    return on_ready();
  }
}

void Probe::read_answer(const PGresult* result, ProbeAnswer& answer) const {
  if (PQntuples(result) == 1 && PQnfields(result) == kFields) {
    answer.answer = shmem::Answer::Ok;
    answer.in_recovery = PQgetvalue(result, 0, 0)[0] == 't' ? 1 : 0;
    answer.lsn = std::strtoull(PQgetvalue(result, 0, 1), nullptr, 10);
    answer.max_connections = std::atoi(PQgetvalue(result, 0, 2));
    answer.reserved_connections = std::atoi(PQgetvalue(result, 0, 3));
    answer.replayed = std::strtoull(PQgetvalue(result, 0, 4), nullptr, 10);
    answer.commit_age = microseconds_in(result, 0, 5);
    answer.streams = PQgetvalue(result, 0, 6)[0] == 't';
    answer.timeline =
        static_cast<std::uint32_t>(std::strtoul(PQgetvalue(result, 0, 7), nullptr, 10));
    answer.synchronous = PQgetvalue(result, 0, 8)[0] == 't';
    answer.next_xid = std::strtoull(PQgetvalue(result, 0, 9), nullptr, 10);
    return;
  }
  if (PQnfields(result) == 1 && std::strcmp(PQfname(result, 0), kLiving) == 0) {
    answer.pids_told = true;
    for (int row = 0; row < PQntuples(result); ++row)
      answer.living.push_back(std::atoi(PQgetvalue(result, row, 0)));
    return;
  }
  if (PQntuples(result) == 1 && PQnfields(result) == 2 &&
      std::strcmp(PQfname(result, 0), kClients) == 0) {
    answer.clients = std::atoi(PQgetvalue(result, 0, 0));
    answer.taken = std::atoi(PQgetvalue(result, 0, 1));
    return;
  }
  if (PQntuples(result) == 1 && PQnfields(result) == 2 &&
      std::strcmp(PQfname(result, 0), kSystem) == 0) {
    answer.system = std::strtoull(PQgetvalue(result, 0, 0), nullptr, 10);
    answer.least_timeline =
        static_cast<std::uint32_t>(std::strtoul(PQgetvalue(result, 0, 1), nullptr, 10));
    return;
  }
  if (PQnfields(result) != kReplicationFields) return;
  answer.replication_told = true;
  for (int row = 0; row < PQntuples(result); ++row) {
    answer.replication.push_back({PQgetvalue(result, row, 0), PQgetvalue(result, row, 1),
                                  PQgetvalue(result, row, 2), microseconds_in(result, row, 3)});
  }
}

void Probe::on_ready() {
  if (state_ == State::Idle) { // something unasked: the end of the connection, most likely
    if (PQconsumeInput(connection_.get()) != 0 && PQstatus(connection_.get()) == CONNECTION_OK)
      return;
    close();
    return connect();
  }
  const bool alive =
      PQconsumeInput(connection_.get()) != 0 && PQstatus(connection_.get()) == CONNECTION_OK;
  while (alive) {
    // PQgetResult() blocks unless the next result has arrived completely.
    if (PQisBusy(connection_.get()) != 0) return;
    PGresult* result = PQgetResult(connection_.get());
    if (result == nullptr) break;
    results_.emplace_back(result);
  }
  const auto is_set = [](auto& one) { return PQresultStatus(one.get()) == PGRES_COMMAND_OK; };
  if (state_ == State::SettingUp && alive && !results_.empty() &&
      std::ranges::all_of(results_, is_set)) {
    results_.clear();
    return query();
  }
  ProbeAnswer answer;
  answer.fresh = !reused_;
  answer.asked = asked_;
  answer.pids = target_.pids;
  answer.answered = monotonic_now();
  std::string failure;
  for (const auto& result : std::exchange(results_, {})) {
    if (PQresultStatus(result.get()) != PGRES_TUPLES_OK) {
      failure = one_line(PQresultErrorMessage(result.get()));
    } else if (alive) {
      read_answer(result.get(), answer);
    }
  }
  if (answer.answer == shmem::Answer::Ok) {
    state_ = State::Idle;
    deadline_.disarm();
    return finish(std::move(answer));
  }
  // The kept connection has failed, which proves nothing: only a fresh connect tells.
  const bool again = reused_;
  close();
  if (again) return connect();
  const std::string sqlstate = sqlstate_in(failure.c_str());
  answer.answer = sqlstate.empty() ? shmem::Answer::Garbled : answer_of_sqlstate(sqlstate.c_str());
  answer.text = failure.empty() ? "the connection ended during the check" : failure;
  finish(std::move(answer));
}

// Without a user nothing but the connect itself can be tried.
void Probe::connect_bare() {
  sockaddr_storage address{};
  socklen_t size = 0;
  if (target_.address.empty() || target_.address.front() == '/') {
    auto& local = reinterpret_cast<sockaddr_un&>(address);
    const std::string path = fmt::format(
        "{}/.s.PGSQL.{}", target_.address.empty() ? "/tmp" : target_.address, target_.port);
    local.sun_family = AF_UNIX;
    std::strncpy(local.sun_path, path.c_str(), sizeof local.sun_path - 1);
    size = sizeof local;
  } else if (auto& v4 = reinterpret_cast<sockaddr_in&>(address);
             inet_pton(AF_INET, target_.address.c_str(), &v4.sin_addr) == 1) {
    v4.sin_family = AF_INET;
    v4.sin_port = htons(static_cast<std::uint16_t>(target_.port));
    size = sizeof v4;
  } else {
    auto& v6 = reinterpret_cast<sockaddr_in6&>(address);
    inet_pton(AF_INET6, target_.address.c_str(), &v6.sin6_addr);
    v6.sin6_family = AF_INET6;
    v6.sin6_port = htons(static_cast<std::uint16_t>(target_.port));
    size = sizeof v6;
  }
  bare_.reset(::socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  state_ = State::Bare;
  deadline_.arm(target_.connect_timeout);
  const int connected = ::connect(bare_.get(), reinterpret_cast<sockaddr*>(&address), size);
  const auto judge_socket = [this](int error) {
    ProbeAnswer answer;
    answer.fresh = true;
    answer.answer = error == 0 ? shmem::Answer::Ok
                    : error == EHOSTUNREACH || error == ENETUNREACH || error == ETIMEDOUT
                        ? shmem::Answer::Silent
                        : shmem::Answer::Refused;
    if (error != 0) answer.text = std::strerror(error);
    close();
    finish(std::move(answer));
  };
  if (connected == 0 || errno != EINPROGRESS) return judge_socket(connected == 0 ? 0 : errno);
  write_.watch_write(loop_, bare_.get(), [this, judge_socket] {
    int error = 0;
    socklen_t length = sizeof error;
    getsockopt(bare_.get(), SOL_SOCKET, SO_ERROR, &error, &length);
    const auto judge_now = judge_socket; // close() below frees the event that holds this closure
    loop_.defer([this, judge_now, error] {
      if (state_ == State::Bare) judge_now(error);
    });
    write_.disarm();
  });
  write_.arm();
}

void Probe::finish(ProbeAnswer answer) {
  answer.address = target_.address;
  if (answer.fresh && is_no_server(answer.answer)) {
    if (!first_failure_) first_failure_ = std::move(answer);
    if (untried_ > 0) {
      --untried_;
      std::vector<std::string>& others = target_.other_addresses;
      others.push_back(std::exchange(target_.address, others.front()));
      others.erase(others.begin());
      return connect_to_address();
    }
    answer = *std::exchange(first_failure_, std::nullopt);
  }
  answer.begun = begun_;
  done_(answer);
}

} // namespace weir::health
