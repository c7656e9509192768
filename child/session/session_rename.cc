// The names of prepared statements while connections are lent by the transaction: see
// client_session.h. A server has each text once, under a name of pgweir's own, for all clients that
// prepare it.
#include <algorithm>

#include "child/session/client_session.h"
#include "common/config/config.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

// What no statement is called: numbers begin at 1.
constexpr std::string_view kNoStatement = "pgweir_0";

bool is_parse(const BatchItem& item) {
  return item.what == Sent::Parse;
}

} // namespace

bool ClientSession::renames() const {
  return pool_mode_ != PoolMode::Session && services_.runtime.config().max_prepared_statements > 0;
}

// Decides for each message of the batch how the name in it goes to BACKEND.
void ClientSession::plan_names(const Backend& backend) {
  renamed_batch_ = false;
  if (batch_.kind != Batch::Kind::Extended || !renames()) return;
  for (std::size_t i = 0; i < batch_.items.size(); ++i) {
    BatchItem& item = batch_.items[i];
    item.naming = naming_of(backend, i);
    renamed_batch_ = renamed_batch_ || item.naming != Naming::AsSent;
  }
}

Naming ClientSession::naming_of(const Backend& backend, std::size_t index) const {
  const BatchItem& item = batch_.items[index];
  const auto earlier = [&](const auto& matches) {
    return std::any_of(batch_.items.begin(),
                       batch_.items.begin() + static_cast<std::ptrdiff_t>(index), matches);
  };
  const bool names = is_parse(item) || item.what == Sent::Bind ||
                     item.what == Sent::DescribeStatement ||
                     (item.what == Sent::Close && item.of_statement);
  const bool streams = batch_.end == Batch::End::Oversize && index + 1 == batch_.items.size();
  if (!names || streams) return Naming::AsSent;
  if (item.statement_name.empty()) return naming_of_unnamed(backend, index);
  if (names_.is_by_sql(item.statement_name)) return Naming::AsSent;
  if (item.statement == nullptr)
    return item.statement_name.starts_with(kServerNamePrefix) ? Naming::Foreign : Naming::AsSent;
  if (item.statement->shared == nullptr || backend.prepared.contains(item.statement_name) ||
      batch_.shows_prepared)
    return Naming::AsSent;
  // Two of one name: the server refuses the second.
  const auto parses_of_name =
      std::count_if(batch_.items.begin(), batch_.items.end(), [&](const BatchItem& other) {
        return is_parse(other) && other.name == item.statement_name;
      });
  if (parses_of_name > 1) return Naming::AsSent;
  if (item.what == Sent::Close) return Naming::Nothing;
  if (has_other_shape(backend, index)) return Naming::Outdated;
  // What is parsed here under the client's own name is used under it.
  if (!is_parse(item))
    return earlier([&](const BatchItem& other) {
      return is_parse(other) && other.statement == item.statement && other.naming == Naming::AsSent;
    })
               ? Naming::AsSent
               : Naming::Shared;
  const bool closed = earlier([&](const BatchItem& other) {
    return other.what == Sent::Close && other.of_statement && other.name == item.name;
  });
  if ((names_.find(item.name) != nullptr && !closed) || is_named_by_sql(item.name))
    return Naming::AsSent;
  return may_answer_parse(backend, index) ? Naming::AlreadyThere : Naming::Shared;
}

// plan_unnamed: the server keeps the statement. Closing it closes what the server has without a
// name, if anything.
Naming ClientSession::naming_of_unnamed(const Backend& backend, std::size_t index) const {
  const BatchItem& item = batch_.items[index];
  if (item.statement == nullptr || item.statement->shared == nullptr || item.what == Sent::Close ||
      batch_.shows_prepared)
    return Naming::AsSent;
  return is_parse(item) && may_answer_parse(backend, index) ? Naming::AlreadyThere : Naming::Shared;
}

// The server has the statement already, and would not say anything but ParseComplete: not in a
// block that has failed or may fail before the Parse is reached, nor if what the text names may
// have changed since.
bool ClientSession::may_answer_parse(const Backend& backend, std::size_t index) const {
  if (!has_shared(backend, index)) return false;
  const std::uint64_t number = batch_.items[index].statement->shared->number;
  const auto there = backend.shared.find(number);
  const bool in_use = std::any_of(
      batch_.items.begin(), batch_.items.begin() + static_cast<std::ptrdiff_t>(index),
      [number](const BatchItem& other) {
        return (other.naming == Naming::Shared || other.naming == Naming::AlreadyThere) &&
               other.statement->shared->number == number;
      });
  if (there == backend.shared.end() || in_use) return true;
  // What the client's own open block has changed nobody else knows yet.
  if (catalog_changed_ || catalog_suspect_) return false;
  return backend.status != 'E' && tracker_.exchanges() == 0 &&
         there->second.catalog == services_.resolver.catalog().epoch();
}

// The shared statement of the item is on BACKEND, or will be when the item gets there.
bool ClientSession::has_shared(const Backend& backend, std::size_t index) const {
  const std::uint64_t number = batch_.items[index].statement->shared->number;
  if (backend.shared.contains(number) || names_.is_shared_pending(number)) return true;
  return std::any_of(
      batch_.items.begin(), batch_.items.begin() + static_cast<std::ptrdiff_t>(index),
      [number](const BatchItem& other) {
        return other.naming == Naming::Shared && other.statement->shared->number == number;
      });
}

// What the batch uses and BACKEND does not have is prepared in front of item AT; what was not used
// for longest makes room.
void ClientSession::inject_shared(Backend& backend, std::size_t at, bool may_evict,
                                  std::string& out) {
  if (!renamed_batch_) return;
  close_unusable(backend, out);
  std::vector<std::uint64_t> used;
  for (const BatchItem& item : batch_.items) {
    if (item.prepared_at != at ||
        (item.naming != Naming::Shared && item.naming != Naming::AlreadyThere))
      continue;
    const std::uint64_t number = item.statement->shared->number;
    if (std::find(used.begin(), used.end(), number) != used.end()) continue;
    used.push_back(number);
    if (const auto there = backend.shared.find(number); there != backend.shared.end()) {
      if (!is_parse(item) || item.naming != Naming::Shared) {
        there->second.used = ++backend.shared_uses;
        continue;
      }
      close_shared(backend, number, out); // the server is to look at the text again
    }
    while (const std::uint64_t evicted = may_evict ? statement_to_evict(backend) : 0)
      close_shared(backend, evicted, out);
    if (is_parse(item) || names_.is_shared_pending(number)) continue;
    traffic_.count(shmem::Traffic::ServerParses);
    encode_renamed(out, as_bytes(item.statement->parse_message),
                   item.statement->shared->server_name);
    tracker_.sent(Sent::Parse, true, number);
    names_.shared_parse_sent(item.statement, true, services_.resolver.catalog().epoch());
  }
}

// Which one has to go so that there is room for another; 0: none, or the batch needs them all.
std::uint64_t ClientSession::statement_to_evict(const Backend& backend) const {
  if (backend.shared.size() <
      static_cast<std::size_t>(services_.runtime.config().max_prepared_statements))
    return 0;
  auto oldest = backend.shared.end();
  for (auto it = backend.shared.begin(); it != backend.shared.end(); ++it) {
    if ((oldest == backend.shared.end() || it->second.used < oldest->second.used) &&
        !uses_shared(it->first))
      oldest = it;
  }
  return oldest != backend.shared.end() ? oldest->first : 0;
}

void ClientSession::close_shared(Backend& backend, std::uint64_t number, std::string& out) {
  wire::encode_close(out, 'S', services_.backends.statements().server_name(number));
  tracker_.sent(Sent::Close, true);
  names_.close_sent("\x01shared", true);
  backend.shared.erase(number);
}

bool ClientSession::uses_shared(std::uint64_t number) const {
  return std::any_of(batch_.items.begin(), batch_.items.end(), [number](const BatchItem& item) {
    return item.statement != nullptr && item.statement->shared != nullptr &&
           item.statement->shared->number == number;
  });
}

// The batch as it goes to the server, appended to OUT, with what LATE has for an item in front of
// that.
void ClientSession::append_renamed(std::string& out, Bytes bytes,
                                   std::span<const std::string> late) const {
  std::size_t from = 0;
  for (std::size_t i = 0; i < batch_.items.size(); ++i) {
    const BatchItem& item = batch_.items[i];
    if (i < late.size() && !late[i].empty()) {
      out.append(as_text(bytes.subspan(from, item.offset - from))).append(late[i]);
      from = item.offset;
    }
    if (item.naming == Naming::AsSent) continue;
    out.append(as_text(bytes.subspan(from, item.offset - from)));
    from = item.offset + item.size;
    const Bytes message = bytes.subspan(item.offset, item.size);
    switch (item.naming) {
    case Naming::Shared: encode_renamed(out, message, item.statement->shared->server_name); break;
    case Naming::Outdated: encode_renamed(out, message, kNoStatement); break;
    case Naming::Foreign:
      encode_renamed(out, message,
                     std::string(kServerNamePrefix) + std::string(item.statement_name));
      break;
    default: wire::encode_close(out, 'S', kNoStatement); break;
    }
  }
  out.append(as_text(bytes.subspan(from)));
}

} // namespace weir::child
