#include "health/replication.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/log.h"
#include "health/delay_command.h"

namespace weir::health {

namespace {

constexpr Milliseconds kEarly{100}; // a tick that comes a little before its second counts for it

} // namespace

std::string delay_message(const config::Config& config, int node, int primary,
                          const shmem::ReplicationDelay& delay) {
  const bool by_time = config.delay_threshold_by_time > 0;
  const std::int64_t measure = by_time ? delay.microseconds : delay.bytes;
  const std::int64_t limit = by_time ? config.delay_threshold_by_time : config.delay_threshold;
  if (measure <= 0 || config.log_standby_delay == "none") return {};
  const bool over = limit > 0 && (by_time ? (measure + 999) / 1000 > limit : measure > limit);
  if (!over && config.log_standby_delay != "always") return {};
  const std::string behind = by_time
                                 ? fmt::format("{}.{:06} second{}", measure / 1'000'000,
                                               measure % 1'000'000, measure >= 2'000'000 ? "s" : "")
                                 : fmt::format("{} bytes", measure);
  return fmt::format("Replication of node: {} is behind {} from the primary server (node: {})",
                     node, behind, primary);
}

std::string reads_without_positions(const config::Config& config) {
  const bool limits_lag = config.sr_check_period > 0 &&
                          (config.delay_threshold > 0 || config.delay_threshold_by_time > 0);
  if (limits_lag && config.replication_delay_source_cmd.empty())
    return "With delay_threshold or delay_threshold_by_time, all reads stay on the primary, unless "
           "replication_delay_source_cmd reports the lag";
  if (config.causal_reads == "off")
    return "With causal_reads = off, a read may miss a recent write";
  if (config.causal_reads == "session")
    return "With causal_reads = session, a client that has written reads only on the primary from then on";
  return "With causal_reads = " + config.causal_reads +
         ", all reads of tables stay on the primary; with session, only those of clients that have written";
}

void Replication::tick(const config::Config& config, int primary, Monotonic now) {
  const Monotonic last_tick = std::exchange(ticked_at_, now).value_or(now);
  if (!std::exchange(primary_has_answered_, false))
    hold_measurements(config, std::chrono::floor<Milliseconds>(now - last_tick));
  if (primary != primary_) {
    primary_ = primary;
    meter_.clear();
    rows_.fill({});
    if (primary >= 0) observations_.delays.publish(primary, {});
    next_ = now;
  }
  const bool measures =
      config.sr_check_period > 0 && config.backend_clustering_mode == "streaming_replication";
  if (!measures) return;
  const auto period = std::chrono::seconds(config.sr_check_period);
  next_ = std::min(next_, now + period); // a reload may have made it shorter
  if (now + kEarly < next_) return;
  next_ = now + period;
  if (!config.replication_delay_source_cmd.empty()) return run_command(config);
  due_.fill(true);
}

void Replication::hold_measurements(const config::Config& config, Milliseconds time) {
  const std::int64_t now = monotonic_milliseconds(monotonic_now());
  for (int id = 0; std::cmp_less(id, config.backends.size()) && id < shmem::kMaxNodes; ++id) {
    shmem::ReplicationDelay delay;
    if (!observations_.delays.read(id, delay) || delay.measured_at == 0) continue;
    delay.measured_at = std::min(delay.measured_at + time.count(), now);
    observations_.delays.publish(id, delay);
  }
}

// What it does not tell is not known, and what was known before grows old.
void Replication::run_command(const config::Config& config) {
  if (primary_ < 0 || command_.running()) return;
  const std::vector<int> nodes = delay_command_nodes(config, primary_);
  if (nodes.empty()) return;
  command::Order order;
  order.line = delay_command_line(config, nodes);
  order.purpose = command::Purpose::Answer;
  order.limit = std::chrono::seconds(config.replication_delay_source_timeout);
  // The configuration may be another one by then.
  command_.run(std::move(order), [this, nodes, primary = primary_,
                                  then = config](const command::Outcome& outcome) {
    if (primary != primary_) return;
    const auto delays = outcome.ok() ? parse_delays(outcome.output, nodes.size()) : std::nullopt;
    if (!delays && !std::exchange(command_failed_, true)) {
      log::warning("could not get the replication lag from replication_delay_source_cmd: {}",
                   outcome.ok() ? fmt::format("it must print {} numbers", nodes.size())
                                : "it " + outcome.problem);
    }
    command_failed_ = !delays;
    const std::int64_t now = monotonic_milliseconds(monotonic_now());
    for (std::size_t i = 0; i < nodes.size(); ++i)
      publish(then, {nodes[i], {-1, delays ? (*delays)[i] : -1, now}});
  });
}

bool Replication::answered(const config::Config& config, int node, const ProbeAnswer& answer,
                           bool several_servers) {
  if (answer.answer != shmem::Answer::Ok || answer.in_recovery < 0) return false;
  if (primary_ < 0) {
    // A standby that lagged when the primary was lost can still catch up.
    const bool has_caught_up = answer.in_recovery == 1 && last_primary_lsn_ != 0 &&
                               answer.facts.replayed >= last_primary_lsn_;
    if (has_caught_up)
      observations_.delays.publish(
          node, {0, 0, monotonic_milliseconds(answer.answered), several_servers});
    return false;
  }
  const auto index = static_cast<std::size_t>(node);
  const std::int64_t asked = monotonic_microseconds(answer.asked);
  const std::int64_t came = monotonic_microseconds(answer.answered);
  primary_has_answered_ |= node == primary_;
  if (node == primary_ && answer.in_recovery == 0) {
    if (answer.replication) learn_rows(config, *answer.replication);
    if (answer.lsn == 0) return false; // unknown
    last_primary_lsn_ = answer.lsn;
    const auto replay_lag = [this](int id) { return row(id).replay_lag; };
    for (const DelayMeter::Measured& measured :
         meter_.primary_answered(answer.lsn, asked, came, replay_lag))
      publish(config, measured);
    return meter_.waiting();
  }
  const bool is_partial = several_servers && config.replication_delay_source_cmd.empty();
  if (std::exchange(partial_.at(index), is_partial) != is_partial)
    due_.at(index) |= is_partial && config.sr_check_period > 0;
  if (node == primary_ || answer.in_recovery != 1 || !due_.at(index)) return false;
  due_.at(index) = false;
  if (answer.facts.replayed == 0) return false; // unknown
  meter_.standby_answered(node, {answer.facts.replayed, asked, came, answer.commit_age});
  return true;
}

// A row belongs to the node whose backend_application_nameN it bears. Otherwise it belongs to the
// streaming standby that reports that name, if the name is unique.
void Replication::learn_rows(const config::Config& config,
                             const std::vector<ReplicationRow>& rows) {
  std::vector<std::string> reported(std::min(config.backends.size(), rows_.size()));
  for (std::size_t id = 0; id < reported.size(); ++id) {
    shmem::Observation seen;
    const bool answers =
        observations_.read(static_cast<int>(id), seen) && seen.answer == shmem::Answer::Ok;
    if (answers && seen.streams) reported[id] = seen.replication.name.view();
  }
  const auto lowered = [](const ReplicationRow& row) { return lower(row.application_name); };
  for (std::size_t id = 0; id < reported.size(); ++id) {
    const std::string& name = config.backends[id].application_name;
    auto row = name.empty() ? rows.end()
                            : std::ranges::find(rows, name, &ReplicationRow::application_name);
    const bool is_unique = !reported[id].empty() &&
                           std::ranges::count(reported, reported[id]) == 1 &&
                           std::ranges::count(rows, reported[id], lowered) == 1;
    if (row == rows.end() && is_unique) row = std::ranges::find(rows, reported[id], lowered);
    rows_[id] = row != rows.end() ? *row : ReplicationRow{};
  }
}

void Replication::publish(const config::Config& config, const DelayMeter::Measured& measured) {
  shmem::ReplicationDelay delay = measured.delay;
  delay.is_partial = partial_.at(static_cast<std::size_t>(measured.node));
  observations_.delays.publish(measured.node, delay);
  const std::string message = delay_message(config, measured.node, primary_, measured.delay);
  if (!message.empty()) {
    log::print(log::Level::Log,
               {.client = {}, .database = {}, .user = {}, .application = {}, .node = measured.node},
               "{}", message);
  }
}

} // namespace weir::health
