// The short way of plain reads: see client_session.h. Most exchanges are one read that does nothing to its session, of a session
// that has nothing of its own on any connection. Between two of those there is nothing to look at: each needs a connection that
// is as the session is, and leaves it so. Whatever is not just that goes the usual way, also in the middle of an exchange: it is
// sent with the same marks, and only an answer that is whole, at once and without a surprise is taken here.
#include <string_view>
#include <utility>

#include "child/client_session.h"
#include "child/shared_rows.h"
#include "child/worker.h"
#include "common/config/config.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

// "S", its length and the status: how an answer ends.
constexpr std::size_t kReadySize = 6;
// Parse, Bind, Describe, Execute and Sync.
constexpr std::size_t kDescribedItems = 5;

// The answer to one read from its first message to the ReadyForQuery outside of any block, and nothing else: BEFORE the rows come
// just these messages.
bool is_whole_answer(Bytes bytes, std::string_view before) {
  if (bytes.size() < kReadySize || static_cast<char>(bytes[bytes.size() - kReadySize]) != 'Z' || static_cast<char>(bytes.back()) != 'I') return false;
  bool completed = false;
  std::size_t at = 0;
  while (at < bytes.size()) {
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, bytes.subspan(at));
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

}  // namespace

// Asked when the last connection has been given back. Nothing of this can change but by an exchange of the usual way, which asks
// again, or by what config_changed() tells.
bool ClientSession::is_ordinary() const {
  const lb::SessionRouting& r = routing_;
  const bool usual_texts = !r.nonstandard_strings && !r.unsafe_encoding && !r.replication && !r.unusual_isolation && !r.serializable_default;
  const bool nothing_kept = !r.may_have_temp && !r.opaque_state && !r.open_cursor && !r.listening && !r.shared_listening && !r.reads_kept && !r.pinned &&
                            !r.unverified_effects && r.unverified_writes.empty() && written_.none();
  const bool nothing_open = unverified_.empty() && unverified_now_.empty() && doubt_ == nullptr && !drawn_before_ && !asks_sequences_ && !names_in_doubt_ &&
                            !catalog_changed_ && !catalog_suspect_ && !login_changed_ && !startup_in_doubt_ && !names_under_way_ &&
                            !unread_settings_ && !state_of_session_.leaves_out() && portals_.empty();
  const bool itself = listening_ == nullptr && console_ == nullptr && login_ == nullptr && settings_.config() == nullptr && counted_pin_ == admin::Pin::None;
  return usual_texts && nothing_kept && nothing_open && itself && worker_.lets_reads_through();
}

// What the batch reads, if it is one plain read and no more: a Query, or Parse, Bind, Describe, Execute and Sync without a name.
const Resolution* ClientSession::plain_read(Bytes bytes) {
  if (batch_.end != Batch::End::Complete || batch_.node >= 0 || batch_.retried || batch_.healed || batch_.forced || batch_.pattern || excluded_.any()) return nullptr;
  const FactsPtr* facts = nullptr;
  if (batch_.kind == Batch::Kind::Simple) {
    facts = &batch_.items.front().facts;
  } else if (batch_.kind == Batch::Kind::Extended) {
    const PreparedPtr* statement = nullptr;
    std::size_t next = 0;
    static constexpr Sent kOrder[] = {Sent::Parse, Sent::Bind, Sent::DescribePortal, Sent::Execute, Sent::Sync};
    for (const BatchItem& item : batch_.items) {
      if (next == 2 && item.what == Sent::Execute) ++next;  // Describe may be missing
      if (next >= std::size(kOrder) || item.what != kOrder[next]) return nullptr;
      const std::size_t body = item.offset + 5;
      switch (item.what) {
        case Sent::Parse: statement = &item.statement; break;
        case Sent::Bind:
          if (!is_zero(bytes, body, 2)) return nullptr;  // two names
          break;
        case Sent::DescribePortal:
          if (!is_zero(bytes, body + 1, 1)) return nullptr;
          break;
        case Sent::Execute:
          if (!is_zero(bytes, body, 5)) return nullptr;  // a name, and of how many rows
          break;
        default: break;
      }
      ++next;
    }
    if (next != std::size(kOrder)) return nullptr;
    const PreparedStatement& parsed = **statement;
    if (!parsed.name.empty() || parsed.shared != nullptr || parsed.primary_pattern || parsed.parse_message.empty()) return nullptr;
    facts = &parsed.facts;
  }
  if (facts == nullptr || *facts == nullptr) return nullptr;
  worker_.resolver().refresh();
  const Resolution& resolution = worker_.resolver().resolve(*facts, context_);
  return resolution.plain ? &resolution : nullptr;
}

// Nothing: the batch goes the usual way.
std::optional<ClientSession::Dispatch> ClientSession::dispatch_plain(Bytes bytes) {
  if (!set_.empty() || status_ != 'I' || held_ != HeldBlock::None || !tracker_.idle() || tracker_.unsynced() || tracker_.skipping() || acquiring_) return std::nullopt;
  const Resolution* resolution = plain_read(bytes);
  if (resolution == nullptr) return std::nullopt;
  const lb::Target& target = *resolution->plain;
  const int node = choose_node(target);
  if (node < 0 || begins_on_held(node)) return std::nullopt;
  batch_.node = node;
  query_begins();
  const Dispatch acquired = acquire(node);
  if (acquired != Dispatch::Sent) return acquired;
  if (set_.size() != 1 || set_.front()->node() != node) return std::nullopt;
  Backend& backend = *set_.front();
  resolutions_.clear();
  executed_.clear();
  if (!has_state_of_session(backend)) plan_prelude(backend);
  if (!prepare(backend)) return Dispatch::Waiting;
  deadline_.reset();
  last_target_ = target;
  dry_run_node_.reset();
  send_plain(backend, bytes);
  return retain(!primary_backend(backend));
}

void ClientSession::send_plain(Backend& backend, Bytes bytes) {
  begun_ = failed_ = flushed_ = flush_asked_ = renamed_batch_ = begins_behind_injected_ = false;
  opening_left_ = 0;
  active_ = &backend;
  before_ = fears();
  traffic_.asks(worker_.loop().now(), false, false);
  // Before it is counted and told of, the Execute has to know what it executes.
  BatchItem& execute = batch_.items[batch_.items.size() > 1 ? batch_.items.size() - 2 : 0];
  if (batch_.kind == Batch::Kind::Extended) execute.statement = batch_.items.front().statement;
  count_batch(backend);
  if (batch_.kind == Batch::Kind::Extended) {
    // The portal has no name and ends with the Sync: nobody will ask for it.
    const bool described = batch_.items.size() == kDescribedItems;
    short_way_ = described ? "12T" : "12";
    tracker_.sent_whole(described);
    traffic_.count(shmem::Traffic::ClientParses);
    traffic_.count(shmem::Traffic::ServerParses);
    traffic_.count(shmem::Traffic::Binds);
    running_.push_back({execute.statement->facts});
    names_.parse_sent(execute.statement, false);
  } else {
    short_way_ = "T";
    if (!backend.prepared.empty()) backend.prepared.erase(std::string());
    tracker_.sent_query();
    running_.push_back({batch_.items.front().facts, {}, true});
    names_.forget_unnamed();
  }
  if (worker_.tells_statements()) log_statement(backend, bytes);
  send_behind_prelude(backend, as_text(bytes));
  set_state(ClientState::InExchange);
}

// False: it goes the usual way, and so does what is left of it.
bool ClientSession::take_plain_answer(Backend& backend, Bytes bytes) {
  const std::string_view before = std::exchange(short_way_, {});
  const bool undisturbed = state_ == ClientState::InExchange && !begun_ && !failed_ && !discarding_ && server_left_ == 0 && hold_.empty() && !input_ended_ &&
                           cancel_ == nullptr && tracker_.exchanges() == 1 && stream_.pending() == 0 && set_.size() == 1;
  if (!undisturbed || !is_whole_answer(bytes, before)) return false;
  const Monotonic now = worker_.loop().now();
  stream_.write(bytes);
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
  worker_.may_sleep_soon();
  if (move_to_ >= 0) worker_.move_soon(*this);
  return true;
}

}  // namespace weir::child
