#include "child/read/read_channels.h"

#include <algorithm>
#include <utility>

#include "child/pool/leases.h"

namespace weir::child {
namespace {

constexpr Milliseconds kProgressPeriod{2};
constexpr Milliseconds kLongestBusyTurn{10};
constexpr Milliseconds kCrowdedFor{50};

} // namespace

ReadChannels::ReadChannels(const BackendServices& services, BackendCache& pool)
    : services_(services), pool_(pool) {
  // Timers run before the turn's input has been read.
  progress_timer_.set(services.runtime.loop(),
                      [this] { services_.runtime.loop().defer([this] { check_progress(); }); });
}

std::int64_t ReadChannels::budget(const BackendGroup& group, const Lane& lane) {
  return work_budget(lane.start_delay_us, group.has_requests());
}

void ReadChannels::note_concurrency(const BackendGroup& group, Lane& lane) const {
  std::size_t reads = static_cast<std::size_t>(group.total) - group.idle.size();
  for (const ReadChannel* channel : lane.channels) reads += channel->unanswered() - 1;
  if (reads >= kLeastConcurrency) lane.crowded_at = services_.runtime.loop().now();
}

bool ReadChannels::takes_reads(const ReadChannel& channel, std::int64_t budget_us) const {
  if (!channel.is_open() || !channel.has_room(budget_us)) return false;
  const Backend& backend = channel.backend();
  const bool is_retired = backend.has_moved() || BackendCache::is_out_of_date(backend) ||
                          pool_.leases().is_evicted(backend);
  return !backend.home->held && !is_retired;
}

ReadChannel* ReadChannels::find(const BackendGroup& group, const ChannelCandidate& read) {
  if (offered_ != nullptr)
    return offered_->backend().home == &group && read.fits(offered_->backend()) ? offered_
                                                                                : nullptr;
  const auto entry = lanes_.find(&group);
  if (entry == lanes_.end() || !entry->second.waiting.empty()) return nullptr;
  note_concurrency(group, entry->second);
  const std::int64_t budget_us = budget(group, entry->second);
  for (ReadChannel* channel : entry->second.channels) {
    if (!takes_reads(*channel, budget_us) || !read.fits(channel->backend())) continue;
    if (std::ranges::find(unflushed_, channel) == unflushed_.end()) unflushed_.push_back(channel);
    flush_soon();
    return channel;
  }
  return nullptr;
}

bool ReadChannels::is_worth_opening(Backend& backend, const StateImage* settings,
                                    std::uint64_t session, std::int64_t work_us) {
  Lane& lane = lanes_[backend.home];
  const Monotonic now = services_.runtime.loop().now();
  const bool is_soon = now - std::exchange(lane.last_read_at, now) <= kLongestBusyTurn;
  const bool is_other_session = std::exchange(lane.last_session, session) != session;
  const bool has_same_settings = std::exchange(lane.last_settings, settings) == settings;
  const bool is_crowded = now - lane.crowded_at <= kCrowdedFor;
  const bool expects_more = is_crowded && is_soon && is_other_session && has_same_settings;
  if (lane.waiting.empty() && !expects_more) return false;
  return lane.channels.size() < kMaxChannelsPerPool && work_us <= budget(*backend.home, lane) &&
         backend.round_trip_us() <= kMaxRoundTripUs;
}

ReadChannel& ReadChannels::open(std::unique_ptr<Backend> backend) {
  if (closed_.empty()) {
    channels_.push_back(std::make_unique<ReadChannel>(services_, pool_, *this));
    closed_.push_back(channels_.back().get());
  }
  ReadChannel& channel = *closed_.back();
  closed_.pop_back();
  std::vector<ReadChannel*>& of_lane = lanes_[backend->home].channels;
  of_lane.insert(of_lane.begin(), &channel);
  channel.open(std::move(backend));
  unflushed_.push_back(&channel);
  flush_soon();
  if (!progress_timer_.armed()) progress_timer_.arm(kProgressPeriod);
  return channel;
}

void ReadChannels::on_closing(ReadChannel& channel) {
  std::erase(lanes_[channel.backend().home].channels, &channel);
  closed_.push_back(&channel);
}

void ReadChannels::add_waiting(const BackendGroup& group, ChannelCandidate& read) {
  if (!read.is_linked()) lanes_[&group].waiting.push_back(read);
}

void ReadChannels::add_start_delay(const BackendGroup& group, std::int64_t delay_us) {
  std::int64_t& average = lanes_[&group].start_delay_us;
  average += (std::clamp<std::int64_t>(delay_us, 0, kMaxWorkAheadUs) - average) / 8;
}

// Clients are read in the first round of deferred work, so the flush belongs in the second.
void ReadChannels::flush_soon() {
  if (std::exchange(flush_is_due_, true)) return;
  EventLoop& loop = services_.runtime.loop();
  if (loop.events_are_done()) return loop.defer([this] { flush(); });
  loop.defer([this] { services_.runtime.loop().defer([this] { flush(); }); });
}

void ReadChannels::flush() {
  // NOLINTNEXTLINE(modernize-loop-convert): a session that is offered a channel may open another.
  for (std::size_t i = 0; i < unflushed_.size(); ++i) {
    ReadChannel& channel = *unflushed_[i];
    if (channel.is_open()) offer(channel);
    if (channel.is_open()) channel.flush();
  }
  unflushed_.clear();
  flush_is_due_ = false;
}

// The bound keeps the cost low if many waiting reads have other settings.
void ReadChannels::offer(ReadChannel& channel) {
  Candidates& waiting = lanes_[channel.backend().home].waiting;
  Candidates passed_over;
  for (std::size_t tried = 0; tried < kMaxChannelReads && !waiting.empty(); ++tried) {
    if (!takes_reads(channel, kMaxWorkAheadUs)) break;
    ChannelCandidate& read = waiting.front();
    waiting.pop_front();
    if (!read.fits(channel.backend())) {
      passed_over.push_back(read);
      continue;
    }
    offered_ = &channel;
    read.on_room();
    offered_ = nullptr;
  }
  waiting.splice(waiting.begin(), passed_over);
}

void ReadChannels::check_progress() {
  // NOLINTNEXTLINE(modernize-loop-convert): a released connection may open another channel.
  for (std::size_t i = 0; i < channels_.size(); ++i) {
    if (channels_[i]->is_open()) channels_[i]->check_progress();
  }
  if (closed_.size() < channels_.size()) progress_timer_.arm(kProgressPeriod);
}

void ReadChannels::sweep(Monotonic now) {
  erase_if(lanes_, [now](const auto& entry) {
    const Lane& lane = entry.second;
    return lane.channels.empty() && lane.waiting.empty() &&
           now - lane.last_read_at > std::chrono::seconds(1);
  });
}

} // namespace weir::child
