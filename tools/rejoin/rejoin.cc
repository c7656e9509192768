#include "tools/rejoin/rejoin.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <thread>

#include "common/base/clock.h"
#include "common/base/unique_fd.h"
#include "tools/rejoin/auto_rejoin.h"
#include "tools/rejoin/kept_files.h"
#include "tools/rejoin/passfile.h"
#include "tools/rejoin/report.h"
#include "tools/rejoin/standby_setup.h"

namespace weir::rejoin {
namespace {

constexpr const char* kNotStreaming = "08000";
constexpr int kOldestVersion = 13;

// From the argument or the file. Read before root's rights are given up. Empty if there is neither.
Result<std::string> given_conninfo(const Options& options) {
  if (!options.conninfo.empty()) return options.conninfo;
  const std::string file =
      options.servers_file.empty() ? kDefaultServersFile : options.servers_file;
  if (::access(file.c_str(), R_OK) == 0) return read_text(file);
  if (errno == ENOENT && options.servers_file.empty()) return "";
  return refusal(fmt::format("could not read {}: {}", file, std::strerror(errno)));
}

class Rejoin {
public:
  Rejoin(const Options& options, LocalServer server, Result<std::string> conninfo)
      : options_(options), server_(std::move(server)), workspace_(server_.directory()),
        conninfo_(std::move(conninfo)) {}

  Status run();

private:
  // The running server for which pgweir has requested a rejoin.
  struct Request {
    Address address;
    pid_t postmaster = 0;
  };

  bool is_standby() const { return fs::exists(server_.directory() / "standby.signal"); }
  Status start_only();
  Status before_start();
  Status on_timer();
  Status leave_alone(std::string_view reason) const;
  bool reports_manual_work(const Peer& primary, const std::vector<Address>& upstream);
  Status in_order(std::string_view reason) const;
  bool is_request_withdrawn() const;
  Status resume_attempt();
  Status attempt(const Peer& primary);
  void refresh_password_before_start();
  void maintain_standby() const;
  Status prepare();
  Status lock();
  Status inspect();
  Status read_servers();
  Verdict survey();
  Verdict survey_until_settled();
  void print_peers() const;
  bool already_streams(const Peer& primary) const;
  bool has_steady_receiver() const;
  Status join(const Peer& peer);

  const Options& options_;
  LocalServer server_;
  Workspace workspace_;
  AttemptLog attempts_{server_.directory()};
  Result<std::string> conninfo_;
  UniqueFd lock_;
  LocalFacts facts_;
  Settings login_;
  std::vector<Address> listed_;
  std::vector<Peer> peers_;
  std::optional<Request> request_;
};

Status Rejoin::run() {
  if (options_.mode == Mode::StartOnly) return start_only();
  if (options_.mode == Mode::BeforeStart) return before_start();
  if (options_.automatic) return on_timer();
  WEIR_TRY(prepare());
  if (listed_.empty() && options_.primary.empty()) {
    return refusal("no list of the cluster's servers was given",
                   fmt::format("Pass a connection string that lists them, or put it in {}.",
                               kDefaultServersFile));
  }
  const Verdict verdict = survey();
  print_peers();
  if (verdict.kind != Verdict::Kind::Follow) return fail(verdict.why);
  const Peer& primary = peers_[verdict.primary];
  if (!options_.full_copy && already_streams(primary)) {
    maintain_standby();
    say("this server is already a standby and streams on the timeline of {}; nothing to do",
        primary.address.text());
    return {};
  }
  WEIR_TRY(server_.find_unit(options_));
  return join(primary);
}

void Rejoin::maintain_standby() const {
  const bool outdated = password_is_outdated(server_, login_);
  if (!options_.dry_run) {
    if (outdated) update_password(server_, login_);
    return workspace_.remove();
  }
  if (outdated) say("would update the standby's password file");
  // A dry run on a standby is the test of the setup, so it looks ahead to a real rejoin.
  const DataLayout layout = read_layout(server_.directory(), server_.version());
  if (!layout.obstacle.empty())
    say("warning: a rejoin could not move the data, because {}", layout.obstacle);
  const Disk disk = disk_of(keeping_place(server_.directory(), options_.keep_in));
  if (disk.available < layout.total_bytes())
    say("warning: {} has no room for a copy of the data; after a failover, rejoin would need "
        "--keep-in DIR or --keep wal",
        disk.path);
}

// Nothing here may keep a standby from starting.
void Rejoin::refresh_password_before_start() {
  if (options_.dry_run || !conninfo_ || conninfo_->empty() || !read_servers()) return;
  try {
    if (!password_is_outdated(server_, login_)) return;
    survey();
    if (std::ranges::count(peers_, Peer::State::LoginFailed, &Peer::state) == 0)
      return update_password(server_, login_);
    print_peers();
    say("warning: the login failed, so the standby keeps its earlier password");
  } catch (const fs::filesystem_error& error) {
    say("warning: could not update the standby's password: {}", error.what());
  }
}

Status Rejoin::start_only() {
  if (!workspace_.directory_has_data())
    return refusal(
        fmt::format("{} is not a PostgreSQL data directory", server_.directory().string()));
  WEIR_TRY(server_.find_programs(server_.version()));
  WEIR_TRY(server_.find_unit(options_));
  return options_.dry_run ? Status{} : server_.start();
}

Status Rejoin::before_start() {
  const auto unchanged = [](const std::string& reason) {
    say("{}; nothing is changed, and the start continues", reason);
    return Status{};
  };
  // This comes before the lock, which a rejoin that is starting the unit still holds.
  if (!workspace_.exists()) {
    if (is_standby()) {
      refresh_password_before_start();
      return unchanged("this server is a standby");
    }
    if (server_.version() < kOldestVersion) return unchanged("there is no data to rejoin");
    if (fs::exists(server_.directory() / "recovery.signal") ||
        fs::exists(server_.directory() / "backup_label"))
      return unchanged("this server is being restored from a backup");
  }
  if (server_.pid() != 0) return unchanged("this server is already running");
  WEIR_TRY(prepare());
  const Verdict verdict = survey_until_settled();
  print_peers();
  if (verdict.kind == Verdict::Kind::Follow) {
    if (reports_manual_work(peers_[verdict.primary], {}))
      return unchanged("this server will be writable beside the primary");
    return join(peers_[verdict.primary]);
  }
  const bool safe =
      facts_.role == LocalFacts::Role::Standby ||
      (facts_.role == LocalFacts::Role::Primary && verdict.kind != Verdict::Kind::Refuse);
  if (!safe) return fail(verdict.why);
  if (!options_.dry_run) workspace_.remove();
  if (verdict.kind == Verdict::Kind::Unconfirmed)
    say("warning: two servers will be writable. {}", verdict.why.hint);
  return unchanged(verdict.why.message);
}

// It takes the lock only to change the server, because the lock would fail a start of the unit.
Status Rejoin::on_timer() {
  const pid_t postmaster = server_.pid();
  if (postmaster == 0 && workspace_.exists() && attempts_.exists()) return resume_attempt();
  if (postmaster == 0 || !server_.has_started()) return leave_alone("this server is not running");
  if (is_standby() && has_steady_receiver()) return in_order("this standby streams");
  WEIR_TRY(inspect());
  WEIR_TRY(read_servers());
  const Verdict verdict = survey();
  const auto self = std::ranges::find_if(peers_, &Peer::is_local);
  if (self != peers_.end() && self->is_rejected)
    return leave_alone("pgweir has rejected this server as the primary. If it was promoted by "
                       "mistake, run pgweir rejoin --primary HOST:PORT");
  if (verdict.kind == Verdict::Kind::IsPrimary) return in_order(verdict.why.message);
  if (self == peers_.end()) {
    if (server_.pid() != postmaster || !server_.has_started())
      return leave_alone("this server is stopping");
    print_peers();
    return refusal("could not query this server", "Check rejoin.conf and pg_hba.conf.");
  }
  const auto upstream =
      is_standby() ? local_upstream(login_, peers_, server_) : std::vector<Address>{};
  const std::string reason = reason_to_leave(*self, upstream, peers_, verdict);
  if (!reason.empty()) return leave_alone(reason);
  if (!options_.dry_run) WEIR_TRY(attempts_.check_due());
  print_peers();
  if (verdict.kind != Verdict::Kind::Follow) return fail(verdict.why);
  if (already_streams(peers_[verdict.primary])) return in_order("this standby streams");
  if (reports_manual_work(peers_[verdict.primary], upstream)) return {};
  WEIR_TRY(check_free_space(server_.directory(), LocalData(server_).segment_size()));
  if (!options_.dry_run) WEIR_TRY(lock());
  request_ = {self->address, postmaster};
  return attempt(peers_[verdict.primary]);
}

// The plan takes seconds, in which an operator may stop the server or pause failover.
bool Rejoin::is_request_withdrawn() const {
  if (!request_) return false;
  const auto is_requested = [](const Peer& peer) {
    return peer.is_local && peer.asked_to_follow > 0;
  };
  return std::ranges::none_of(survey_peers(login_, {}, request_->address, server_), is_requested) ||
         server_.pid() != request_->postmaster || !server_.has_started();
}

Status Rejoin::leave_alone(std::string_view reason) const {
  if (!options_.quiet) say("{}; nothing is changed", reason);
  return {};
}

// An interrupted rejoin is always finished, and --primary is an operator's decision.
bool Rejoin::reports_manual_work(const Peer& primary, const std::vector<Address>& upstream) {
  if (workspace_.exists() || primary.is_chosen) return false;
  const LocalData data(server_);
  if (!data.readable()) return false; // only --full-copy gets this far
  const auto compared = data.compare_with(Primary(login_, primary));
  const std::string sign =
      sign_of_manual_work({data.kind(), compared.divergence, upstream}, peers_);
  if (!sign.empty())
    say("warning: {}, so it is left alone. To make it follow {}, run pgweir rejoin", sign,
        primary.address.text());
  return !sign.empty();
}

Status Rejoin::in_order(std::string_view reason) const {
  if (!options_.dry_run) attempts_.clear();
  return leave_alone(reason);
}

// An earlier attempt has stopped the server, so pgweir cannot renew its request.
Status Rejoin::resume_attempt() {
  if (!options_.dry_run) WEIR_TRY(lock().and_then([this] { return attempts_.check_due(); }));
  WEIR_TRY(prepare());
  const Verdict verdict = survey();
  print_peers();
  if (verdict.kind != Verdict::Kind::Follow) return fail(verdict.why);
  const Peer& primary = peers_[verdict.primary];
  if (primary.history.back().id > 1 && !primary.is_marked())
    return refusal(fmt::format("{} lacks pgweir's mark as the primary", primary.address.text()));
  return attempt(primary);
}

Status Rejoin::attempt(const Peer& primary) {
  WEIR_TRY(server_.find_unit(options_));
  if (options_.dry_run) return join(primary);
  attempts_.begin();
  Status outcome = catch_file_error([&] { return join(primary); });
  attempts_.end(outcome);
  return outcome;
}

Status Rejoin::prepare() {
  if (!options_.dry_run && fs::exists(server_.directory())) WEIR_TRY(lock());
  if (workspace_.exists()) {
    say("an earlier run was interrupted");
    if (!options_.dry_run && server_.pid() == 0) workspace_.recover();
  }
  WEIR_TRY(inspect());
  return read_servers();
}

Status Rejoin::lock() {
  if (lock_.valid()) return {};
  lock_.reset(::open(server_.directory().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!lock_.valid()) {
    return refusal(
        fmt::format("could not open {}: {}", server_.directory().string(), std::strerror(errno)));
  }
  // The programs of a killed run may take a moment to exit.
  const Monotonic limit = monotonic_now() + std::chrono::seconds(1);
  while (::flock(lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    if (monotonic_now() > limit)
      return refusal("another pgweir rejoin is running on " + server_.directory().string());
    std::this_thread::sleep_for(Milliseconds(50));
  }
  return {};
}

Status Rejoin::inspect() {
  const std::string directory = server_.directory();
  const int version = server_.version();
  if (version == 0 && !workspace_.directory_is_empty() && workspace_.system_id().empty()) {
    return refusal(fmt::format("{} is not empty and is not a PostgreSQL data directory", directory),
                   "Name the data directory, or an empty directory for a new standby.");
  }
  if (version != 0 && version < kOldestVersion)
    return refusal(fmt::format("pgweir rejoin needs PostgreSQL {} or later", kOldestVersion));
  if (version != 0) WEIR_TRY(server_.find_programs(version));
  const std::string port = server_.pid_file_line(4);
  if (options_.port != 0 && server_.pid() != 0 && port != std::to_string(options_.port)) {
    return refusal(fmt::format("the server in {} listens on port {}, not {}, so it is another node",
                               directory, port, options_.port));
  }
  facts_.system_id = workspace_.system_id();
  const bool is_staged = workspace_.exists() && !fs::exists(server_.directory() / "global");
  if (version == 0 || is_staged) return {};
  const LocalData data(server_);
  if (!data.readable() && options_.full_copy && server_.pid() == 0) return {};
  if (!data.readable()) {
    return refusal(
        fmt::format("the control file or the timeline history in {} is damaged", directory),
        "To replace the data with a copy of the primary, stop the server and pass "
        "--full-copy.");
  }
  facts_ = {is_standby() ? LocalFacts::Role::Standby : LocalFacts::Role::Primary,
            data.system_id(),
            data.history(),
            data.chosen_up_to(),
            options_.is_unattended(),
            data.checkpoint()};
  return {};
}

Status Rejoin::read_servers() {
  if (!conninfo_) return fail(conninfo_.error());
  const bool from_settings = conninfo_->empty() && server_.version() != 0;
  auto login = parse_conninfo(from_settings ? server_.setting("primary_conninfo") : *conninfo_);
  if (!login) return fail(login.error());
  auto listed = addresses_in(*login);
  if (!listed) return fail(listed.error());
  login_ = std::move(*login);
  listed_ = std::move(*listed);
  // The server does not run with this environment, so primary_conninfo must carry these.
  const Settings variables{{"password", "PGPASSWORD"},       {"passfile", "PGPASSFILE"},
                           {"sslmode", "PGSSLMODE"},         {"sslcert", "PGSSLCERT"},
                           {"sslrootcert", "PGSSLROOTCERT"}, {"sslkey", "PGSSLKEY"}};
  for (const auto& [keyword, variable] : variables) {
    if (const char* value = std::getenv(variable.c_str())) login_.emplace(keyword, value);
  }
  if (value_of(login_, "password").find_first_of("\r\n") != std::string::npos)
    return refusal("the password has a line break, which a password file cannot hold");
  return {};
}

Verdict Rejoin::survey() {
  std::optional<Address> chosen;
  if (!options_.primary.empty()) chosen = parse_address(options_.primary, listed_);
  peers_ = survey_peers(login_, listed_, chosen, server_);
  return choose_primary(facts_, peers_);
}

// Repeats the survey, for at most --wait seconds, while its verdict may still change.
Verdict Rejoin::survey_until_settled() {
  Verdict verdict{Verdict::Kind::NoAnswer, 0,
                  refusal("no list of the cluster's servers was given").error()};
  const Monotonic limit = monotonic_now() + std::chrono::seconds(options_.wait_seconds);
  while (!listed_.empty() || !options_.primary.empty()) {
    verdict = survey();
    // A server that is still starting may turn out to be the new primary.
    const bool incomplete = verdict.kind != Verdict::Kind::Follow &&
                            std::ranges::count(peers_, Peer::State::Starting, &Peer::state) > 0;
    const auto is_later = [this](const Peer& peer) {
      return descends_from(peer.history, facts_.history);
    };
    const bool awaits_primary =
        verdict.kind == Verdict::Kind::Refuse && std::ranges::any_of(peers_, is_later);
    const bool awaits_mark = verdict.kind == Verdict::Kind::Unconfirmed;
    const bool may_change =
        verdict.kind == Verdict::Kind::NoAnswer || awaits_mark || incomplete || awaits_primary;
    if (!may_change || monotonic_now() >= limit) break;
    std::this_thread::sleep_for(Milliseconds(500));
  }
  return verdict;
}

void Rejoin::print_peers() const {
  say("data directory: {}", server_.directory().string());
  for (const Peer& peer : peers_) say("  {}", describe(peer));
}

// A standby that cannot follow may still stream on an older timeline.
bool Rejoin::already_streams(const Peer& primary) const {
  return facts_.role == LocalFacts::Role::Standby && facts_.history == primary.history &&
         has_steady_receiver();
}

// A WAL receiver that cannot stream is replaced within moments.
bool Rejoin::has_steady_receiver() const {
  // With update_process_title = off, only the server itself can tell.
  const bool reported =
      std::ranges::any_of(peers_, [](const Peer& peer) { return peer.is_local && peer.receives; });
  const auto receiver = [&]() -> pid_t {
    for (const auto& [pid, title] : server_.processes()) {
      const std::size_t at = title.find(": walreceiver");
      const bool streams = title.find("streaming", at) != std::string::npos;
      if (at != std::string::npos && (streams || reported)) return pid;
    }
    return 0;
  };
  const pid_t first = receiver();
  if (first == 0) return false;
  std::this_thread::sleep_for(Milliseconds(200));
  return receiver() == first;
}

Status Rejoin::join(const Peer& peer) {
  Primary primary(login_, peer);
  WEIR_TRY(primary.refresh());
  say("primary: {}", primary.name());
  if (server_.version() != 0 && server_.version() != primary.version()) {
    return refusal(
        fmt::format("this data directory belongs to PostgreSQL {}, but the primary runs {}",
                    server_.version(), primary.version()));
  }
  WEIR_TRY(server_.find_programs(primary.version()));
  StandbySetup setup(options_, server_, primary);
  if (Status possible = setup.check(); !possible) {
    const bool stays_writable = facts_.role == LocalFacts::Role::Primary;
    say("nothing was changed{}",
        stays_writable ? "; this server is still configured as a primary" : "");
    return possible;
  }
  if (options_.dry_run) {
    if (options_.mode == Mode::Whole) say("would start the server {}", server_.start_method());
    say("dry run: nothing was changed");
    return {};
  }
  if (is_request_withdrawn()) {
    say("the server was stopped, or pgweir has withdrawn its request; nothing was changed");
    return {};
  }
  if (workspace_.directory_is_empty()) make_own_directory(server_.directory());
  WEIR_TRY(lock());
  WEIR_TRY(setup.convert());
  if (options_.mode != Mode::Whole) {
    say("this server is now a standby of {}, and may start", primary.name());
    Status archived = setup.check_archive();
    // A failure would keep the server from starting.
    if (archived || options_.mode != Mode::BeforeStart) return archived;
    say("warning: {}. {}", archived.error().message, archived.error().hint);
    return {};
  }
  return server_.start()
      .and_then([&] { return setup.await_streaming(); })
      .transform_error([](Error error) {
        error.sqlstate = kNotStreaming;
        return error;
      })
      .and_then([&] { return setup.check_archive(); });
}

Status rejoin(Options options) {
  // The directory's owner may have no access to the current directory.
  for (std::string* path : {&options.config_file, &options.bindir, &options.keep_in}) {
    if (!path->empty()) *path = fs::absolute(*path);
  }
  auto conninfo = given_conninfo(options);
  auto server = LocalServer::open(options);
  if (!server) return fail(server.error());
  fs::current_path("/");
  ::umask(S_IRWXG | S_IRWXO);
  return Rejoin(options, std::move(*server), std::move(conninfo)).run();
}

} // namespace

int run_rejoin(const std::vector<std::string>& arguments) {
  const ParsedOptions parsed = parse_options(arguments);
  if (!parsed.help.empty()) {
    std::fputs(parsed.help.c_str(), stdout);
    return 0;
  }
  // A closed terminal or pipe must not end a long copy.
  std::signal(SIGPIPE, SIG_IGN);
  Status status = refusal(parsed.error, "Try \"pgweir rejoin --help\".");
  if (parsed.error.empty()) status = catch_file_error([&] { return rejoin(parsed.options); });
  if (status) return 0;
  const Error& error = status.error();
  std::fprintf(stderr, "pgweir rejoin: %s\n", error.message.c_str());
  if (!error.hint.empty()) std::fprintf(stderr, "hint: %s\n", error.hint.c_str());
  if (error.sqlstate == kRefused) return 2;
  return error.sqlstate == kNotStreaming ? 3 : 1;
}

} // namespace weir::rejoin
