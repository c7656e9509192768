#include "child/protocol/batch_reader.h"

#include "common/base/byte_reader.h"
#include "common/base/sqlstate.h"
#include "common/wire/frame.h"
#include "common/wire/frontend.h"
#include <fmt/format.h>
#include <utility>

namespace weir::child {
namespace {

// This much of an oversize message is enough to read its names.
constexpr std::size_t kOversizePrefix = 1024;
constexpr std::size_t kKeptCapacity = 4096;

// The functions of large objects that drivers call, by their fixed oids. What they open ends with
// the transaction.
bool calls_large_object(Bytes message) {
  static constexpr std::uint32_t kOids[] = {715, 952, 953,  954,  955,  956, 957,
                                            958, 964, 1004, 3170, 3171, 3172};
  return std::find(std::begin(kOids), std::end(kOids), ByteReader(message.subspan(5)).u32()) !=
         std::end(kOids);
}

bool is_copy_message(char tag) {
  return is_one_of(tag, 'd', 'c', 'f');
}

// Sets the item's type. Returns the name of the message if it is malformed, otherwise null.
[[gnu::always_inline]] inline const char* classify_message(BatchItem& item, char tag, Bytes body) {
  const auto as = [&](Sent what, bool valid, const char* name) {
    item.what = what;
    return valid ? nullptr : name;
  };
  item.of_statement = is_one_of(tag, 'D', 'C') && as_text(body).starts_with('S');
  switch (tag) {
  case 'Q': return as(Sent::Query, wire::parse_query(body).has_value(), "Query");
  case 'P': return as(Sent::Parse, wire::parse_parse(body).has_value(), "Parse");
  case 'B': return as(Sent::Bind, wire::parse_bind(body).has_value(), "Bind");
  case 'D':
    return as(item.of_statement ? Sent::DescribeStatement : Sent::DescribePortal,
              wire::parse_describe(body).has_value(), "Describe");
  case 'C': return as(Sent::Close, wire::parse_close(body).has_value(), "Close");
  case 'E': return as(Sent::Execute, wire::parse_execute(body).has_value(), "Execute");
  case 'F': return as(Sent::FunctionCall, true, nullptr);
  default: return as(Sent::Sync, tag == 'S', "frontend");
  }
}

Batch::Kind batch_kind(char tag) {
  if (tag == 'Q') return Batch::Kind::Simple;
  return tag == 'F' ? Batch::Kind::Function : Batch::Kind::Extended;
}

} // namespace

std::string printable_tag(char tag) {
  return tag >= 0x20 && tag < 0x7f ? std::string(1, tag)
                                   : fmt::format("\\x{:02x}", static_cast<unsigned char>(tag));
}

void BatchReader::append_copy(Bytes bytes) {
  keep();
  buffer_.erase(0, buffer_.size() - unread_.size());
  unread_ = as_bytes(buffer_.append(as_text(bytes)));
}

void BatchReader::keep() {
  if (unread_.empty()) {
    if (buffer_.capacity() > kKeptCapacity) std::string().swap(buffer_);
  } else if (borrowed_) {
    buffer_.clear();
    unread_ = as_bytes(buffer_.append(as_text(unread_)));
  }
  borrowed_ = false;
}

void BatchReader::consume(bool sent) {
  advance(batch_.length);
  message_left_ = batch_.oversize;
  dropping_ = !sent;
  batch_.clear();
  if (unread_.empty()) keep(); // frees a large buffer
}

void BatchReader::split_sync() {
  batch_.length -= batch_.items.back().size;
  batch_.items.pop_back();
  batch_.end = Batch::End::Flush;
}

void BatchReader::restart() {
  dropping_ = true;
  batch_.clear();
}

BatchReader::Event BatchReader::next() {
  if (unread_.empty()) return Event::NeedMore;
  if (mid_message()) {
    take_chunk(message_left_);
    if (!dropping_) return Event::Passthrough;
  }
  const Event result = has_batch() ? Event::SameBatch : Event::NewBatch;
  while (!has_batch()) {
    const auto event = read_message();
    if (event && (*event != Event::NeedMore || !cuts_ || batch_.items.empty())) return *event;
    if (event) end_batch(Batch::End::Overflow);
  }
  cuts_ = false;
  batch_.bytes = unread_.first(batch_.length);
  batch_.more_follows = unread_.size() > batch_.length;
  return result;
}

void BatchReader::take_chunk(std::size_t size) {
  chunk_ = unread_.first(std::min(size, unread_.size()));
  message_left_ = size - chunk_.size();
  advance(chunk_.size());
}

BatchReader::Event BatchReader::skip_message(const wire::FrameHeader& header) {
  take_chunk(header.total());
  dropping_ = true;
  skipping_ = header.tag != 'S';
  return skipping_ ? Event::Skipped : Event::SkippedSync;
}

// Consecutive messages form one chunk, so that they leave in one write.
BatchReader::Event BatchReader::read_copy_data() {
  std::size_t size = 0;
  bool ends = false;
  while (size < unread_.size() && !ends) {
    const auto header = wire::peek_frame(wire::Direction::FromClient, unread_.subspan(size));
    if (header.status != wire::FrameStatus::Ok || !is_copy_message(header.tag) ||
        header.total() > max_length_)
      break;
    size += header.total();
    ends = header.tag != 'd';
  }
  take_chunk(size);
  dropping_ = false;
  return ends ? Event::CopyEnd : Event::CopyData;
}

[[gnu::always_inline]] inline std::optional<BatchReader::Event> BatchReader::read_message() {
  const Bytes rest = unread_.subspan(batch_.length);
  const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromClient, rest);
  const char tag = header.tag;
  if (header.status == wire::FrameStatus::NeedMore) return Event::NeedMore;
  if (header.status == wire::FrameStatus::Violation)
    return violation(
        fmt::format("invalid message length {} of type \"{}\"", header.length, printable_tag(tag)));
  if (!header.known)
    return violation(fmt::format("invalid frontend message type {}",
                                 static_cast<int>(static_cast<unsigned char>(tag))));
  if (tag == 'X') return Event::Terminate;
  if (header.total() > max_length_)
    return violation(fmt::format("bad packet header: a message of {} bytes exceeds max_packet_size",
                                 header.total()));
  if (forbids_query_ && tag == 'Q') return violation("PQexec disallowed");
  if (skipping_) return skip_message(header);
  if (is_copy_message(tag))
    return batch_.extended() ? end_batch(Batch::End::CopyData) : read_copy_data();
  if (batch_.extended() && is_one_of(tag, 'Q', 'F')) return end_batch(Batch::End::BeforeQuery);
  if (tag == 'F') batch_.large_object = calls_large_object(rest);
  if (header.total() > Batch::kLimit) return add_oversize(rest, tag, header.total());
  if (batch_.length + header.total() > Batch::kLimit) return end_batch(Batch::End::Overflow);
  if (header.total() > rest.size()) return Event::NeedMore;
  return add_message(rest, tag, header.total());
}

[[gnu::always_inline]] inline std::optional<BatchReader::Event>
BatchReader::add_message(Bytes rest, char tag, std::size_t size) {
  if (tag == 'p') return violation("unexpected password message");
  batch_.kind = batch_kind(tag);
  const std::size_t offset = std::exchange(batch_.length, batch_.length + size);
  if (tag == 'H') {
    // Some drivers send Flush directly before Sync, where it has no effect.
    const bool before_sync = as_text(rest).starts_with(std::string_view("H\0\0\0\4S\0\0\0\4", 10));
    return before_sync ? std::nullopt : end_batch(Batch::End::Flush);
  }
  BatchItem& item = batch_.items.emplace_back();
  item.offset = offset;
  item.size = size;
  if (const char* name = classify_message(item, tag, rest.subspan(5, size - 5)))
    return violation(fmt::format("invalid {} message", name));
  return tag == 'S' || !batch_.extended() ? end_batch(Batch::End::Complete) : std::nullopt;
}

std::optional<BatchReader::Event> BatchReader::add_oversize(Bytes rest, char tag,
                                                            std::size_t size) {
  if (rest.size() < kOversizePrefix) return Event::NeedMore;
  if (!is_one_of(tag, 'Q', 'F', 'P', 'B'))
    return violation(fmt::format("message of type \"{}\" is too long", printable_tag(tag)));
  BatchItem& item = batch_.items.emplace_back();
  item.offset = batch_.length;
  item.size = batch_.oversize = size;
  batch_.kind = batch_kind(tag);
  const char* name = classify_message(item, tag, {});
  if (batch_.extended()) {
    ByteReader names(rest.subspan(5, std::min(rest.size(), Batch::kLimit) - 5));
    (tag == 'P' ? batch_.oversize_statement : batch_.oversize_portal) = names.cstring();
    if (!names.ok()) return violation(fmt::format("invalid {} message", name));
    if (tag == 'B') batch_.oversize_statement = names.cstring();
  }
  return end_batch(Batch::End::Oversize);
}

std::optional<BatchReader::Event> BatchReader::end_batch(Batch::End end) {
  batch_.end = end;
  return std::nullopt;
}

BatchReader::Event BatchReader::violation(std::string message) {
  error_ = std::make_unique<Error>(make_fatal(sqlstate::kProtocolViolation, std::move(message)));
  return Event::Violation;
}

} // namespace weir::child
