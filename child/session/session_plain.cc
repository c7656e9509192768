// The short way of plain reads: see client_session.h. Most exchanges are one read that does nothing
// to its session, of a session that has nothing of its own on any connection. Between two of those
// there is nothing to look at: each needs a connection that is as the session is, and leaves it so.
// Whatever is not just that goes the usual way, also in the middle of an exchange: it is sent with
// the same marks, and only an answer that is whole, at once and without a surprise is taken here.
#include <string_view>
#include <utility>

#include "child/pool/leases.h"
#include "child/runtime/shared_rows.h"
#include "child/session/client_session.h"
#include "common/base/byte_reader.h"
#include "common/config/config.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

// "S", its length and the status: how an answer ends.
constexpr std::size_t kReadySize = 6;

// The answer to one read from its first message to the ReadyForQuery outside of any block, and
// nothing else: BEFORE the rows come just these messages.
bool is_whole_answer(Bytes bytes, std::string_view before) {
  if (bytes.size() < kReadySize || static_cast<char>(bytes[bytes.size() - kReadySize]) != 'Z' ||
      static_cast<char>(bytes.back()) != 'I')
    return false;
  bool completed = false;
  std::size_t at = 0;
  while (at < bytes.size()) {
    const wire::FrameHeader header =
        wire::peek_frame(wire::Direction::FromServer, bytes.subspan(at));
    if (header.status != wire::FrameStatus::Ok || header.total() > bytes.size() - at) return false;
    at += header.total();
    if (!before.empty()) {
      if (header.tag != before.front()) return false;
      before.remove_prefix(1);
    } else if (completed) {
      return header.tag == 'Z' && at == bytes.size();
    } else if (header.tag == 'C') {
      completed = true;
    } else if (header.tag != 'D') {
      return false;
    }
  }
  return false;
}

bool is_zero(Bytes bytes, std::size_t from, std::size_t count) {
  for (std::size_t i = from; i < from + count; ++i) {
    if (i >= bytes.size() || bytes[i] != std::byte{0}) return false;
  }
  return true;
}

// Bind, perhaps Describe, Execute of all rows, and Sync.
bool runs_unnamed_portal(std::span<const BatchItem> items, Bytes bytes) {
  const auto is = [&](std::size_t index, Sent what, std::size_t zeros_at, std::size_t zeros) {
    return items[index].what == what && is_zero(bytes, items[index].offset + 5 + zeros_at, zeros);
  };
  const bool fits = items.size() == 3 || (items.size() == 4 && is(1, Sent::DescribePortal, 1, 1));
  return fits && is(0, Sent::Bind, 0, 1) && is(items.size() - 2, Sent::Execute, 0, 5) &&
         items.back().what == Sent::Sync;
}

// False: something has to be prepared or closed there first, or found out about its columns.
bool use_shared(Backend& backend, const Batch& batch) {
  const PreparedStatement& statement = *batch.items.front().statement;
  const auto there = backend.shared.find(statement.shared->number);
  if (there == backend.shared.end() || !backend.unusable.empty()) return false;
  const bool described = batch.items[1].what == Sent::DescribePortal;
  if (statement.shape == 0 ? described : !described && statement.shape != there->second.shape)
    return false;
  there->second.used = ++backend.shared_uses;
  return true;
}

} // namespace

// Asked when the last connection has been given back. Nothing of this can change but by an exchange
// of the usual way, which asks again, or by what config_changed() tells.
bool ClientSession::is_ordinary() const {
  const lb::SessionRouting& r = routing_;
  const bool usual_texts = !r.nonstandard_strings && !r.unsafe_encoding && !r.replication &&
                           !r.unusual_isolation && !r.serializable_default;
  const bool nothing_kept = !r.may_have_temp && !r.opaque_state && !r.open_cursor && !r.listening &&
                            !r.shared_listening && !r.reads_kept && !r.pinned &&
                            !r.unverified_effects && r.unverified_writes.empty() && written_.none();
  const bool nothing_open =
      unverified_.empty() && unverified_now_.empty() && doubt_ == nullptr && !drawn_before_ &&
      !asks_sequences_ && !names_in_doubt_ && !catalog_changed_ && !catalog_suspect_ &&
      login_changed_ == LoginChange::None && !startup_in_doubt_ && !names_under_way_ &&
      !unread_settings_ && !state_of_session_.leaves_out() && portals_.empty();
  const bool itself = listening_ == nullptr && console_ == nullptr && login_ == nullptr &&
                      settings_.config() == nullptr && counted_pin_ == admin::Pin::None;
  return usual_texts && nothing_kept && nothing_open && itself &&
         services_.runtime.lets_reads_through();
}

// Of an extended batch that runs one statement to its end and no more: the unnamed one that it
// parses, or a shared one.
PreparedPtr ClientSession::plain_statement(Bytes bytes) {
  const std::span<BatchItem> all(batch_.items);
  const bool parses = all.front().what == Sent::Parse;
  const std::span<BatchItem> items = all.subspan(parses ? 1 : 0);
  if (!runs_unnamed_portal(items, bytes)) return nullptr;
  BatchItem& bind = items.front();
  const std::string_view name = ByteReader(bytes.subspan(bind.offset + 6)).cstring();
  if (parses) {
    const PreparedPtr& parsed = all.front().statement;
    return name.empty() && parsed->name.empty() && parsed->shared == nullptr ? parsed : nullptr;
  }
  if (name.empty() || !renames()) return nullptr;
  bind.statement = names_.find_parsed(name);
  return bind.statement != nullptr && bind.statement->shared != nullptr ? bind.statement : nullptr;
}

// What the batch reads, if it is one plain read and no more.
const Resolution* ClientSession::plain_read(Bytes bytes) {
  if (batch_.end != Batch::End::Complete || batch_.retried || batch_.healed || batch_.forced ||
      batch_.pattern || batch_.state != 0)
    return nullptr;
  const FactsPtr* facts = &batch_.items.front().facts;
  if (batch_.kind == Batch::Kind::Extended) {
    PreparedPtr statement = plain_statement(bytes);
    if (statement == nullptr || statement->primary_pattern || statement->parse_message.empty())
      return nullptr;
    facts = &statement->facts;
    for (BatchItem& item : std::span(batch_.items).first(batch_.items.size() - 1))
      item.statement = statement;
  }
  if (*facts == nullptr) return nullptr;
  services_.resolver.refresh();
  const Resolution& resolution = services_.resolver.resolve(*facts, context_);
  return resolution.plain ? &resolution : nullptr;
}

// Nothing: the batch goes the usual way. Who had to wait for a connection comes here again with it.
std::optional<ClientSession::Dispatch> ClientSession::dispatch_plain(Bytes bytes) {
  if (status_ != 'I' || held_ != HeldBlock::None || !tracker_.idle() || tracker_.unsynced() ||
      tracker_.skipping() || acquiring_)
    return std::nullopt;
  if (excluded_.any() || set_.empty() != (batch_.node < 0)) return std::nullopt;
  const Resolution* resolution = plain_read(bytes);
  if (resolution == nullptr) return std::nullopt;
  last_target_ = *resolution->plain;
  const int node = set_.empty() ? choose_node(last_target_) : batch_.node;
  if (node < 0 || begins_on_held(node)) return std::nullopt;
  if (set_.empty()) {
    batch_.node = node;
    query_begins();
    if (const Dispatch acquired = acquire(node); acquired != Dispatch::Sent) return acquired;
  } else if (set_.front()->has_moved() || services_.backends.leases().is_evicted(*set_.front())) {
    return std::nullopt;
  }
  if (set_.size() != 1 || set_.front()->node() != node) return std::nullopt;
  Backend& backend = *set_.front();
  const bool by_name = batch_.items.front().what == Sent::Bind;
  if (by_name && !use_shared(backend, batch_)) return std::nullopt;
  if (!has_state_of_session(backend)) plan_prelude(backend);
  if (!prepare(backend)) return Dispatch::Waiting;
  deadline_.reset();
  dry_run_node_.reset();
  send_plain(backend, bytes);
  const bool standby = !primary_backend(backend);
  batch_.for_healing = (by_name || is_balanced_read()) && !standby && !more_follows_;
  return retain(standby || batch_.for_healing);
}

void ClientSession::send_plain(Backend& backend, Bytes bytes) {
  begun_ = failed_ = flushed_ = flush_asked_ = renamed_batch_ = begins_behind_injected_ = false;
  opening_left_ = 0;
  active_ = &backend;
  before_ = fears();
  drawn_at_start_ = backend.drawn_by;
  traffic_.asks(services_.runtime.loop().now(), false, false);
  count_batch(backend);
  if (services_.runtime.tells_statements()) log_statement(backend, bytes);
  if (batch_.kind == Batch::Kind::Extended) {
    bytes = note_plain_extended(bytes);
  } else {
    short_way_ = "T";
    if (!backend.prepared.empty()) backend.prepared.erase(std::string());
    tracker_.sent_query();
    running_.push_back({batch_.items.front().facts, {}, true});
    names_.forget_unnamed();
  }
  send_behind_prelude(backend, as_text(bytes));
  set_state(ClientState::InExchange);
}

// Returns BYTES as they go to the server. The portal has no name and ends with the Sync: nobody
// will ask for it.
Bytes ClientSession::note_plain_extended(Bytes bytes) {
  BatchItem& first = batch_.items.front();
  const bool described = batch_.items[batch_.items.size() - 3].what == Sent::DescribePortal;
  described_.clear();
  traffic_.count(shmem::Traffic::Binds);
  running_.push_back({first.statement->facts});
  if (first.what == Sent::Parse) {
    short_way_ = described ? "12T" : "12";
    tracker_.sent_whole(described);
    traffic_.count(shmem::Traffic::ClientParses);
    traffic_.count(shmem::Traffic::ServerParses);
    names_.parse_sent(first.statement, false);
    return bytes;
  }
  short_way_ = described ? "2T" : "2";
  first.naming = Naming::Shared;
  renamed_batch_ = true;
  for (const BatchItem& item : batch_.items)
    tracker_.sent(item.what, false, &item == &first ? first.statement->shared->number : 0);
  std::string& room = services_.runtime.message_room();
  room.clear();
  append_renamed(room, bytes, {});
  return as_bytes(room);
}

// False: it goes the usual way, and so does what is left of it.
bool ClientSession::take_plain_answer(Backend& backend, Bytes bytes) {
  const std::string_view before = std::exchange(short_way_, {});
  const bool undisturbed = state_ == ClientState::InExchange && !begun_ && !failed_ &&
                           !discarding_ && server_left_ == 0 && hold_.empty() && !input_ended_ &&
                           cancel_ == nullptr && tracker_.exchanges() == 1 &&
                           stream_.pending() == 0 && set_.size() == 1;
  if (!undisturbed || !is_whole_answer(bytes, before)) return false;
  const Monotonic now = services_.runtime.loop().now();
  stream_.write_soon(bytes);
  traffic_.count(shmem::Traffic::Sent, bytes.size());
  if (!names_.nothing_pending()) names_.unnamed_succeeded(backend);
  ++exchanges_ended_;
  reports_from_another_ = false;
  tracker_.clear();
  running_.clear();
  running_head_ = 0;
  backend.status = ready_status_ = 'I';
  query_ends();
  active_at_ = now;
  traffic_.answered(now, true);
  set_state(ClientState::Idle);
  finish_retained();
  if (!in_.empty()) schedule_pump();
  std::unique_ptr<Backend> lent = std::move(set_.front());
  set_.clear();
  active_ = nullptr;
  part_with(std::move(lent));
  services_.host.on_idle();
  if (move_to_ >= 0) services_.host.migrate_soon(slot_);
  return true;
}

} // namespace weir::child
