#include "tools/rejoin/standby_setup.h"

#include <unistd.h>

#include <array>
#include <thread>

#include "common/base/clock.h"
#include "common/base/lsn.h"
#include "tools/rejoin/old_wal.h"
#include "tools/rejoin/passfile.h"
#include "tools/rejoin/report.h"
#include "tools/rejoin/standby_names.h"

namespace weir::rejoin {
namespace {

constexpr Milliseconds kPollInterval{100};

std::string host_name() {
  std::array<char, 256> name{};
  ::gethostname(name.data(), name.size() - 1);
  return name.data();
}

} // namespace

StandbySetup::StandbySetup(const Options& options, const LocalServer& server, Primary& primary)
    : options_(options), server_(server), primary_(primary), workspace_(server.directory()) {}

void StandbySetup::say_once(const std::string& line) const {
  if (printed_.insert(line).second) say("{}", line);
}

void StandbySetup::read_data() {
  data_.reset();
  if (workspace_.directory_has_data()) data_.emplace(server_);
  layout_ = data_ ? read_layout(server_.directory(), server_.version()) : DataLayout{};
}

// After a crash they are lost already.
bool StandbySetup::loses_unlogged_rows() const {
  return layout_.has_unlogged_rows && data_ && data_->ran_as_primary() &&
         (server_.pid() != 0 || data_->shut_down_cleanly());
}

Plan StandbySetup::make_plan() const {
  MethodFacts facts;
  facts.full_copy = options_.full_copy;
  facts.keep = options_.keep;
  facts.has_unlogged_rows = loses_unlogged_rows();
  facts.divergence = Divergence::NoData;
  if (!data_) return choose_method(facts);
  facts.has_own_slots =
      data_->ran_as_primary() && std::ranges::any_of(data_->logical_slots(), [this](auto& slot) {
        return !primary_.slot(slot).exists;
      });
  const auto [divergence, needed_from, is_verified] = data_->compare_with(primary_);
  facts.divergence = divergence;
  facts.may_be_restored = options_.is_unattended() && data_->ran_as_primary() && !is_verified;
  if (divergence == Divergence::Unrelated || divergence == Divergence::Restored)
    return choose_method(facts);
  if (divergence != Divergence::None) {
    say_once(fmt::format("this server diverged at {}, and {}", format_lsn(needed_from),
                         divergence == Divergence::NoCommits
                             ? "committed nothing after that"
                             : "may have commits that the primary lacks"));
  } else if (server_.pid() != 0 && data_->ran_as_primary()) {
    say_once("note: the shutdown checkpoint will make this server diverge");
    facts.divergence = Divergence::NoCommits;
  }
  const bool restores_itself =
      facts.divergence == Divergence::None && !server_.setting("restore_command").empty();
  const std::uint64_t size = data_->segment_size();
  facts.primary_has_wal =
      restores_itself || primary_.has_wal_from(needed_from, size) ||
      archive_has(options_, server_, segment_to_replay(primary_.peer().history, needed_from, size));
  facts.rewind_obstacle = data_->rewind_obstacle();
  if (facts.rewind_obstacle.empty()) facts.rewind_obstacle = primary_.rewind_obstacle();
  return choose_method(facts);
}

Status StandbySetup::choose_names(bool must_be_free) {
  std::string port = options_.port != 0 ? std::to_string(options_.port) : server_.setting("port");
  if (port.empty()) port = primary_.peer().address.port;
  const auto slots = options_.slot.empty() ? slot_candidates({server_.setting("primary_slot_name"),
                                                              options_.node, host_name(), port})
                                           : std::vector{options_.slot};
  for (const std::string& slot : slots) {
    // The WAL sender of this server, or of an interrupted copy, may take a moment to exit.
    const Monotonic limit = monotonic_now() + std::chrono::seconds(5);
    const auto in_use = [&] { return must_be_free && !primary_.slot(slot).sender.empty(); };
    while (in_use() && monotonic_now() < limit) std::this_thread::sleep_for(kPollInterval);
    if (in_use()) continue;
    slot_ = slot;
    break;
  }
  if (slot_.empty()) {
    return failure(fmt::format("slot \"{}\" is in use on the primary", slots.back()),
                   "If another standby uses it, choose a name with --slot.");
  }
  const auto own = primary_conninfo_in(server_.setting("primary_conninfo"));
  const auto synchronous = synchronous_names(primary_.setting("synchronous_standby_names"));
  name_ = choose_name({options_.name.empty() ? value_of(own, "application_name") : options_.name,
                       server_.setting("cluster_name"), host_name(), synchronous,
                       primary_.names_in_use()});
  say_once(fmt::format("slot: {}, application_name: {}", slot_, name_));
  if (!synchronous.empty() && !has_name(synchronous, name_))
    say_once("note: synchronous_standby_names on the primary does not list this name; see --name");
  return {};
}

void StandbySetup::print_plan(const Plan& plan) const {
  const char* method = plan.method == Method::Rewind ? "pg_rewind" : "pg_basebackup";
  say_once(fmt::format("method: {}, because {}", plan.method == Method::Follow ? "no copy" : method,
                       plan.reason));
  if (!data_ || (plan.method == Method::Follow && !data_->ran_as_primary())) return;
  for (const std::string& slot : data_->logical_slots()) {
    const bool survives = primary_.slot(slot).exists;
    say_once(fmt::format("{}: rejoining deletes the logical slot \"{}\" on this server; {}",
                         survives ? "note" : "warning", slot,
                         survives ? "the primary has a slot of that name"
                         : plan.keep
                             ? "the primary lacks it, so only the kept copy has its unread changes"
                             : "the primary lacks it, so its consumer loses the unread changes"));
  }
  if (loses_unlogged_rows() && !plan.keep)
    say_once("warning: rejoining deletes the rows of unlogged tables");
}

Status StandbySetup::check_old_wal(const Plan& plan) const {
  if (!data_) return {};
  const OldWal wal(options_, server_, *data_, primary_.peer(), plan);
  if (options_.dry_run && !wal.unarchived().empty()) {
    const std::string obstacle = wal.archive_obstacle();
    if (obstacle.empty())
      say("would archive {} WAL files with archive_command", wal.unarchived().size());
    else
      say("would keep {} unarchived WAL files, because {}", wal.unarchived().size(), obstacle);
  }
  if (options_.dry_run && plan.keep_wal) say("would keep the diverged WAL");
  return wal.check(plan.keep_wal);
}

Rebuild StandbySetup::rebuild(const Plan& plan) const {
  return {options_, server_, data_ ? &*data_ : nullptr, layout_, primary_, plan};
}

Status StandbySetup::check() {
  read_data();
  const bool runs = server_.pid() != 0;
  if (runs && options_.dry_run) say("would stop the server");
  const bool may_use_its_slot = runs && data_ && !data_->ran_as_primary();
  WEIR_TRY(choose_names(!may_use_its_slot));
  const Plan plan = make_plan();
  print_plan(plan);
  WEIR_TRY(primary_.check_slot(slot_));
  if (plan.method == Method::BaseBackup) WEIR_TRY(primary_.check_senders(2, name_));
  WEIR_TRY(check_old_wal(plan));
  // The remains of an interrupted run still take up space. convert() checks without them.
  if (!plan.moves_data() || (!data_ && workspace_.exists())) return {};
  const Rebuild planned = rebuild(plan);
  if (plan.keep && options_.dry_run)
    say("would keep the old data in {}", planned.kept_directory().string());
  return planned.check();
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
  WEIR_TRY(choose_names(true));
  if (has_data) {
    configure(directory);
    adjust_settings();
  } else {
    workspace_.discard_data();
  }
  WEIR_TRY(carry_out_with_slot());
  if (!has_data) adjust_settings();
  workspace_.remove();
  return {};
}

// The slot comes before the final plan, so that the primary keeps the WAL that the plan counts on.
// After a failure, it would fill the disk of what may be the only good server.
Status StandbySetup::carry_out_with_slot() {
  const bool is_new = !primary_.slot(slot_).exists;
  WEIR_TRY(primary_.ensure_slot(slot_));
  Status done = catch_file_error([&] { return carry_out(make_plan()); });
  if (done) return {};
  if (!is_new || !primary_.drop_slot(slot_))
    say("slot \"{}\" retains WAL on the primary until this server streams or the slot is dropped",
        slot_);
  workspace_.recover();
  return done;
}

Status StandbySetup::carry_out(const Plan& plan) {
  const fs::path& directory = server_.directory();
  print_plan(plan);
  if (data_) {
    const OldWal wal(options_, server_, *data_, primary_.peer(), plan);
    const Result<fs::path> unarchived = wal.archive();
    if (!unarchived) return fail(unarchived.error());
    unarchived_ = *unarchived;
    if (plan.keep_wal) WEIR_TRY(wal.keep_diverged());
  }
  if (plan.moves_data()) WEIR_TRY(replace_data(plan));
  if (plan.method == Method::Follow && data_ && data_->ran_as_primary()) {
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
  return {};
}

Status StandbySetup::replace_data(const Plan& plan) {
  // archive_command may have written to the data directory.
  if (data_) layout_ = read_layout(server_.directory(), server_.version());
  Rebuild replacement = rebuild(plan);
  WEIR_TRY(replacement.check());
  const auto finished = replacement.run(slot_);
  if (!finished) return fail(finished.error());
  if (!data_) configure(server_.version() == 0 ? *finished : server_.directory());
  workspace_.install(*finished);
  return {};
}

Status StandbySetup::check_archive() const {
  if (unarchived_.empty()) return {};
  return failure(fmt::format("this server has rejoined, but the archive lacks the WAL files in {}",
                             unarchived_.string()),
                 "Archive them or take a new base backup: a restore of an earlier backup ends at "
                 "the first missing file.");
}

void StandbySetup::configure(const fs::path& directory) const {
  Settings settings{
      {"primary_conninfo", store_password(primary_.standby_conninfo(name_), server_, directory)},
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

// Overrides what any configuration file sets against the work of a standby.
void StandbySetup::adjust_settings() const {
  // With these left from a restore, the server would stop following, or promote itself.
  Settings needs{{"recovery_target", ""},      {"recovery_target_lsn", ""},
                 {"recovery_target_name", ""}, {"recovery_target_time", ""},
                 {"recovery_target_xid", ""},  {"recovery_target_timeline", "latest"}};
  std::error_code unreadable;
  if (fs::exists(server_.directory() / server_.setting("promote_trigger_file"), unreadable))
    needs["promote_trigger_file"] = "";
  Settings changed;
  for (const auto& [name, needed] : needs) {
    const std::string own = server_.setting(name);
    if (own.empty() || own == needed) continue;
    say("overriding {} = '{}', which would end replication", name, own);
    changed[name] = needed;
  }
  // A standby does not start if one of these is lower than on its primary.
  for (const char* name : {"max_connections", "max_worker_processes", "max_wal_senders",
                           "max_prepared_transactions", "max_locks_per_transaction"}) {
    const std::string own = server_.setting(name);
    const std::string needed = primary_.setting(name);
    if (own.empty() || number_in(own) >= number_in(needed)) continue;
    say("raising {} from {} to the primary's {}", name, own, needed);
    changed[name] = needed;
  }
  const fs::path file = server_.directory() / "postgresql.auto.conf";
  if (!changed.empty()) write_text(file, with_settings(read_text(file), changed));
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
