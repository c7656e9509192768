#include "child/session/reads/shared_reader.h"

#include <algorithm>
#include <utility>

namespace weir::child {
namespace {

// A client that pipelines by itself is faster on one connection.
bool is_single(const Batch& batch) {
  return !batch.more_follows && batch.length <= kMaxSharedRequest;
}

} // namespace

bool SharedReader::is_eligible() const {
  const bool may_be_writable = core_.attempt.node() == client_.nodes().primary;
  const PlainRead& read = plain_.read();
  return read.is_repeatable() && !(may_be_writable && read.calls_user_functions());
}

const BackendGroup* SharedReader::group() const {
  return client_.is_rerouted() ? nullptr : client_.group(core_.attempt.node());
}

bool SharedReader::join(const ReadVerdict& verdict) {
  work_us_.reset();
  statement_ =
      verdict.allows_sharing() && is_eligible() ? recorder_.key_of(plain_.read().facts()) : 0;
  const shmem::RecentRuns* runs = recorder_.recent_runs(statement_);
  if (runs == nullptr || !is_single(plain_.read().batch()) || core_.attempt.was_declined())
    return false;
  work_us_ = runs->expected_work_us(client_.now_ms());
  if (!work_us_ || !core_.connections.empty() || group() == nullptr) return false;
  ReadChannel* channel = client_.services.read_channels.find(*group(), *this);
  if (channel == nullptr || !may_enter()) return false;
  opened_channel_ = false;
  enter(*channel);
  return true;
}

// Everything that the set-up step would examine must be in order already.
bool SharedReader::fits(const Backend& backend) const {
  if (!work_us_) { // see on_waiting()
    const shmem::RecentRuns* runs = recorder_.recent_runs(statement_);
    if (runs == nullptr || !runs->expected_work_us(client_.now_ms())) return false;
  }
  const PlainRead& read = plain_.read();
  const bool has_settings = backend.key() == client_.identity.key && sync_.is_current(backend) &&
                            core_.parameters.knows_defaults(backend);
  if (!has_settings || !read.can_run_on(backend)) return false;
  if (core_.connections.has_foreign_setting(backend)) return false;
  if (read.calls_user_functions() && client_.is_writable(backend)) return false;
  if (!routing_.causal.admits(backend) || backend.predates_outside_ddl()) return false;
  return !setup_.definitions.may_be_due(backend, read.facts());
}

// A statement that may not share now often may again before its turn. Without a place in the line,
// its read would wait for a whole connection while later reads passed it on channels.
void SharedReader::on_waiting() {
  const bool may_share =
      statement_ != 0 && is_single(plain_.read().batch()) && !core_.attempt.was_declined();
  if (may_share && core_.connections.empty() && group() != nullptr)
    client_.services.read_channels.add_waiting(*group(), *this);
}

bool SharedReader::open_channel(Backend& backend) {
  sent_at_ = client_.now();
  // The time and the reports of a prelude say nothing about the statement.
  if (sync_.in_prelude()) statement_ = 0;
  const bool may_write = plain_.read().calls_user_functions() && client_.is_writable(backend);
  if (!work_us_ || may_write || sync_.in_prelude() || !sync_.is_current(backend)) return false;
  ReadChannels& channels = client_.services.read_channels;
  if (!channels.is_worth_opening(backend, sync_.image().get(), client_.number, *work_us_) ||
      !may_enter())
    return false;
  std::unique_ptr<Backend> shared =
      core_.connections.share(backend, core_.state.version(), sync_.image());
  if (shared == nullptr) return false;
  opened_channel_ = true;
  enter(channels.open(std::move(shared)));
  return true;
}

// A channel cannot hold a reply. Where reads can share, that saves more than sending them early.
bool SharedReader::may_enter() {
  client_.services.replay_queue.early_odds().on_crowded();
  return !core_.attempt.is_early();
}

void SharedReader::enter(ReadChannel& channel) {
  sent_at_ = client_.now();
  channel_ = &channel;
  place_ = channel.add(plain_.read(), work_us_.value_or(0), *this);
}

void SharedReader::leave() {
  if (channel_ != nullptr) std::exchange(channel_, nullptr)->leave(place_);
  statement_ = 0;
}

void SharedReader::on_own_reply(Backend& backend, std::size_t size, bool whole) {
  shmem::RecentRuns* runs = recorder_.recent_runs(std::exchange(statement_, 0));
  if (runs == nullptr) return;
  if (!whole) return runs->add_irregular_run();
  const std::int64_t time_us =
      client_.now_us() - monotonic_microseconds(sent_at_) - backend.round_trip_us();
  runs->add_run(time_us, size);
  if (work_us_) client_.services.read_channels.add_start_delay(*backend.home, time_us - *work_us_);
}

void SharedReader::on_reply(Backend& backend, Bytes reply, const Timing& timing) {
  // The normal path knows how to report an error or a notice, and when to try another node.
  const std::optional<std::string_view> tag = plain_.read().match_reply(reply);
  if (!tag) return on_declined(Cause::OwnReply, timing.stall_us);
  channel_ = nullptr;
  if (shmem::RecentRuns* runs = recorder_.recent_runs(std::exchange(statement_, 0))) {
    runs->add_shared_run(timing.work_us, reply.size(), client_.now_ms());
    if (timing.stall_us > 0) runs->add_stall(timing.stall_us, client_.now_ms());
  }
  core_.reader.next(); // the input has moved since the batch was routed
  if (!opened_channel_) client_.traffic.count(shmem::Traffic::Assignments);
  routing_.on_sent(backend, sent_at_);
  client_.services.rows.counts(backend.node()).count(shmem::SharedRead::Answered);
  plain_.record(backend);
  meter_.on_pipelined(std::max(sent_at_, timing.started_at));
  plain_.forward(backend, reply, *tag);
  routing_.load.on_answered();
  host_.on_read_done(sent_at_);
}

void SharedReader::on_declined(Cause cause, std::int64_t stall_us) {
  const Backend& backend = std::exchange(channel_, nullptr)->backend();
  client_.services.rows.counts(backend.node()).count(shmem::SharedRead::Repeated);
  client_.services.runtime.count_retry(cause == Cause::OwnReply ? RetryCause::PipelineReply
                                                                : RetryCause::PipelineStalled);
  shmem::RecentRuns* runs = recorder_.recent_runs(std::exchange(statement_, 0));
  if (runs != nullptr && is_one_of(cause, Cause::OwnReply, Cause::OwnRunTime))
    runs->add_stall(stall_us, client_.now_ms());
  if (cause == Cause::Lost) host_.on_shared_lost(backend, sent_at_);
  core_.attempt.on_declined();
  host_.serve_again_soon();
}

void SharedReader::on_overdue() {
  if (shmem::RecentRuns* runs = recorder_.recent_runs(statement_)) runs->add_irregular_run();
}

} // namespace weir::child
