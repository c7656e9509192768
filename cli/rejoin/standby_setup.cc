#include "cli/rejoin/standby_setup.h"

#include <unistd.h>

#include <array>
#include <thread>

#include "cli/rejoin/report.h"
#include "cli/rejoin/standby_names.h"
#include "common/base/clock.h"
#include "common/base/lsn.h"

namespace weir::rejoin {
namespace {

constexpr Milliseconds kPollInterval{100};

std::string host_name() {
  std::array<char, 256> name{};
  ::gethostname(name.data(), name.size() - 1);
  return name.data();
}

void print_method(const Plan& plan) {
  const char* method = plan.method == Method::Rewind ? "pg_rewind" : "pg_basebackup";
  say("method: {}, because {}", plan.method == Method::Follow ? "no copy" : method, plan.reason);
}

} // namespace

StandbySetup::StandbySetup(const Options& options, const LocalServer& server, Primary& primary)
    : options_(options), server_(server), primary_(primary), workspace_(server.directory()) {}

void StandbySetup::read_data() {
  data_.reset();
  if (workspace_.directory_has_data()) data_.emplace(server_);
}

Plan StandbySetup::make_plan() const {
  MethodFacts facts;
  facts.full_copy = options_.full_copy;
  facts.keep = options_.keep;
  facts.divergence = Divergence::NoData;
  if (!data_) return choose_method(facts);
  const auto [divergence, needed_from] = data_->compare_with(primary_.peer());
  facts.divergence = divergence;
  if (divergence == Divergence::Unrelated) return choose_method(facts);
  if (divergence != Divergence::None) {
    say("this server diverged at {}, and {}", format_lsn(needed_from),
        divergence == Divergence::NoCommits ? "committed nothing after that"
                                            : "may have commits that the primary lacks");
  }
  const bool has_archive =
      divergence == Divergence::None && !server_.setting("restore_command").empty();
  facts.primary_has_wal = has_archive || primary_.has_wal_from(needed_from, data_->segment_size());
  facts.rewind_obstacle = data_->rewind_obstacle();
  if (facts.rewind_obstacle.empty()) facts.rewind_obstacle = primary_.rewind_obstacle();
  return choose_method(facts);
}

Status StandbySetup::choose_names() {
  std::string port = options_.port != 0 ? std::to_string(options_.port) : server_.setting("port");
  if (port.empty()) port = primary_.peer().address.port;
  const auto slots = options_.slot.empty() ? slot_candidates({server_.setting("primary_slot_name"),
                                                              options_.node, host_name(), port})
                                           : std::vector{options_.slot};
  for (const std::string& slot : slots) {
    // The WAL sender of this server, or of an interrupted copy, may take a moment to exit.
    const Monotonic limit = monotonic_now() + std::chrono::seconds(5);
    const auto in_use = [&] { return !options_.dry_run && !primary_.slot(slot).sender.empty(); };
    while (in_use() && monotonic_now() < limit) std::this_thread::sleep_for(kPollInterval);
    if (in_use()) continue;
    slot_ = slot;
    break;
  }
  if (slot_.empty()) {
    return failure(fmt::format("slot \"{}\" is in use on the primary", slots.back()),
                   "If another standby uses it, choose a name with --slot.");
  }
  const auto own = parse_conninfo(server_.setting("primary_conninfo")).value_or(Settings{});
  const auto synchronous = synchronous_names(primary_.setting("synchronous_standby_names"));
  name_ = choose_name({options_.name.empty() ? value_of(own, "application_name") : options_.name,
                       server_.setting("cluster_name"), host_name(), synchronous,
                       primary_.names_in_use()});
  say("slot: {}, application_name: {}", slot_, name_);
  if (!synchronous.empty() && !has_name(synchronous, name_))
    say("note: synchronous_standby_names on the primary does not list this name; see --name");
  return {};
}

Status StandbySetup::print_plan() {
  read_data();
  if (server_.pid() != 0) say("would stop the server");
  WEIR_TRY(choose_names());
  const Plan plan = make_plan();
  print_method(plan);
  if (plan.method == Method::Follow && server_.pid() != 0 && data_ && data_->ran_as_primary())
    say("note: the shutdown checkpoint will make it diverge, so it will be rewound or copied");
  if (plan.method == Method::Follow) return {};
  const Rebuild rebuild(server_, data_ ? &*data_ : nullptr, primary_, plan, options_.keep_in);
  if (plan.keep) say("would keep the old data in {}", rebuild.kept_directory().string());
  return rebuild.check_space();
}

Status StandbySetup::convert() {
  const fs::path& directory = server_.directory();
  workspace_.create(primary_.peer().system_id);
  // From here on the server cannot start writable. A running primary ignores the file, but a
  // running standby that is promoted would remove it.
  const bool has_data = workspace_.directory_has_data();
  if (has_data) write_text(directory / "standby.signal", "");
  WEIR_TRY(server_.stop());
  if (has_data) write_text(directory / "standby.signal", "");
  fs::remove(directory / "recovery.signal");
  read_data();
  WEIR_TRY(primary_.refresh());
  WEIR_TRY(choose_names());
  WEIR_TRY(primary_.ensure_slot(slot_));
  const Plan plan = make_plan();
  print_method(plan);
  if (has_data) configure(directory);
  if (plan.method != Method::Follow) {
    if (Status replaced = replace_data(plan); !replaced) {
      workspace_.recover();
      say("slot \"{}\" retains WAL on the primary until this server streams or the slot is dropped",
          slot_);
      return replaced;
    }
  } else if (data_ && data_->ran_as_primary()) {
    // The slots of its former standbys would retain WAL here forever.
    for (const fs::path& slot : entries_of(directory / "pg_replslot")) {
      const fs::path unused = slot.string() + ".tmp"; // PostgreSQL deletes these when it starts
      if (!slot.has_extension()) rename_durably(slot, unused);
    }
  }
  WEIR_TRY(primary_.refresh());
  // A rewound server accepts connections once it has replayed up to the primary's insert position.
  // An idle primary would send that WAL only with the background writer's next record.
  if (plan.method == Method::Rewind) {
    if (const Status advanced = primary_.advance_wal(); !advanced)
      say("warning: could not write WAL on the primary: {}", advanced.error().message);
  }
  raise_limits();
  workspace_.remove();
  return {};
}

Status StandbySetup::replace_data(const Plan& plan) {
  Rebuild rebuild(server_, data_ ? &*data_ : nullptr, primary_, plan, options_.keep_in);
  WEIR_TRY(rebuild.check_space());
  const auto finished = rebuild.run(slot_);
  if (!finished) return fail(finished.error());
  configure(server_.version() == 0 ? *finished : server_.directory());
  workspace_.install(*finished);
  return {};
}

void StandbySetup::configure(const fs::path& directory) const {
  Settings settings{{"primary_conninfo", primary_.standby_conninfo(name_)},
                    {"primary_slot_name", slot_}};
  const std::string port = std::to_string(options_.port);
  if (options_.port != 0 && server_.setting("port") != port) settings["port"] = port;
  const bool inherits_name = directory != server_.directory() &&
                             fs::exists(directory / "postgresql.conf") &&
                             !primary_.setting("cluster_name").empty();
  if (inherits_name) settings["cluster_name"] = name_;
  const fs::path file = directory / "postgresql.auto.conf";
  write_text(file, standby_auto_conf(read_text(file), settings));
}

// A standby does not start if one of these is lower than on its primary.
void StandbySetup::raise_limits() const {
  Settings raised;
  for (const char* name : {"max_connections", "max_worker_processes", "max_wal_senders",
                           "max_prepared_transactions", "max_locks_per_transaction"}) {
    const std::string own = server_.setting(name);
    const std::string needed = primary_.setting(name);
    if (own.empty() || number_in(own) >= number_in(needed)) continue;
    say("raising {} from {} to the primary's {}", name, own, needed);
    raised[name] = needed;
  }
  const fs::path file = server_.directory() / "postgresql.auto.conf";
  if (!raised.empty()) write_text(file, standby_auto_conf(read_text(file), raised));
}

// The slot advances as the standby confirms WAL. Unlike pg_stat_replication, every role can see it.
Status StandbySetup::await_streaming() {
  WEIR_TRY(primary_.refresh());
  const std::uint64_t target = primary_.peer().lsn;
  const std::chrono::seconds patience(options_.timeout_seconds);
  const std::string hint = fmt::format(
      "See {}. If WAL is missing or the data is damaged, run pgweir rejoin --full-copy.",
      server_.log_location());
  Primary::Slot before;
  std::string control;
  Monotonic limit = monotonic_now() + patience;
  Monotonic next_report = monotonic_now() + std::chrono::seconds(2);
  for (; monotonic_now() < limit; std::this_thread::sleep_for(kPollInterval)) {
    if (server_.pid() == 0) return failure("the server has exited", hint);
    const Primary::Slot now = primary_.slot(slot_);
    const bool stays_connected = !now.sender.empty() && now.sender == before.sender;
    const bool caught_up = stays_connected && now.restart_lsn >= target && server_.has_started();
    // A standby that has diverged also connects, but never reaches the primary's timeline.
    if (caught_up && LocalData(server_).history() == primary_.peer().history) {
      say("this server is a standby and streams from {}", primary_.name());
      return {};
    }
    // Replay of local WAL changes the control file.
    std::string new_control = read_text(server_.directory() / "global/pg_control");
    if (now.restart_lsn > before.restart_lsn || new_control != control)
      limit = monotonic_now() + patience;
    before = now;
    control = std::move(new_control);
    if (monotonic_now() < next_report) continue;
    next_report = monotonic_now() + std::chrono::seconds(5);
    say("waiting for streaming: {} kB of WAL to receive",
        (target - std::min(target, now.restart_lsn)) >> 10U);
  }
  return failure(
      fmt::format("the server is a standby, but does not stream from {}", primary_.name()), hint);
}

} // namespace weir::rejoin
