#include "watchdog/agreement/records.h"

#include <algorithm>
#include <boost/json.hpp>
#include <limits>
#include <ranges>
#include <type_traits>
#include <utility>

namespace weir::watchdog {
namespace {

namespace json = boost::json;

constexpr std::size_t kMaxText = std::size_t{1} << 20U; // of one value
constexpr std::size_t kMaxWord = 256;                   // of a name or a reason in it
constexpr std::int64_t kMaxReports = 1000000;
constexpr std::size_t kMoreWords = 3;
constexpr std::int64_t kMost = std::numeric_limits<std::int64_t>::max();

// What a reader accepts. A number must also fit its type.
struct Bounds {
  std::int64_t low = 0;
  std::int64_t high = kMost;
  std::size_t elements = 0; // of an array; `low` and `high` apply to each
};
constexpr Bounds kNodeOrNone{-1, kMaxNodes - 1};
constexpr Bounds kMember{0, kMaxMembers - 1};
constexpr Bounds kMemberOrNone{-1, kMaxMembers - 1};
constexpr Bounds kPort{0, 65535};

// Moves the fields that list_fields() names from a struct to a JSON object, or back. A field that
// the object lacks keeps its value; one of the wrong type or range spoils the whole object.
class RecordFields {
public:
  template <typename T> static json::value write(T& value) {
    if constexpr (std::is_integral_v<T>) {
      return value;
    } else if constexpr (std::is_enum_v<T>) {
      return json::string(enum_name(value));
    } else if constexpr (std::is_same_v<T, std::string>) {
      return json::string(short_text(value));
    } else if constexpr (std::ranges::range<T>) {
      json::array array;
      for (auto& element : value) array.push_back(write(element));
      return array;
    } else {
      RecordFields fields;
      list_fields(fields, value);
      return std::move(fields.output_);
    }
  }

  template <typename T> static bool read(const json::value& in, T& value, Bounds bounds) {
    if constexpr (std::is_same_v<T, bool>) {
      if (!in.is_bool()) return false;
      value = in.get_bool();
      return true;
    } else if constexpr (std::is_integral_v<T>) {
      const std::int64_t* number = in.if_int64();
      if (number == nullptr || *number < bounds.low || *number > bounds.high) return false;
      value = static_cast<T>(*number);
      return std::in_range<T>(*number);
    } else if constexpr (std::is_enum_v<T>) {
      std::string word;
      if (!read(in, word, {})) return false;
      boost::describe::enum_from_string(word.c_str(), value);
      return word.empty() || word == enum_name(value);
    } else if constexpr (std::is_same_v<T, std::string>) {
      if (!in.is_string()) return false;
      value = in.get_string();
      return value.size() <= kMaxWord;
    } else {
      return read_compound(in, value, bounds);
    }
  }

  bool is_reading() const { return input_ != nullptr; }
  // Returns false for a field that cannot be read, and spoils nothing.
  template <typename T> bool try_field(std::string_view name, T& value, Bounds bounds = {}) {
    if (!is_reading()) output_[name] = write(value);
    const json::value* found = is_reading() ? input_->if_contains(name) : nullptr;
    return found == nullptr || read(*found, value, bounds);
  }
  template <typename T> void field(std::string_view name, T& value, Bounds bounds = {}) {
    good_ = good_ && try_field(name, value, bounds);
  }
  // A field that is left out while it has the value `absent`.
  template <typename T>
  void sparse(std::string_view name, T& value, const std::type_identity_t<T>& absent = {},
              Bounds bounds = {}) {
    if (is_reading()) value = absent;
    if (is_reading() || value != absent) field(name, value, bounds);
  }

private:
  template <typename T>
  static bool read_compound(const json::value& in, std::vector<T>& values, Bounds bounds) {
    const json::array* array = in.if_array();
    return array != nullptr && array->size() <= bounds.elements &&
           std::ranges::all_of(*array, [&](const json::value& element) {
             return read(element, values.emplace_back(), bounds);
           });
  }
  template <typename T> static bool read_compound(const json::value& in, T& value, Bounds) {
    RecordFields fields;
    fields.input_ = in.if_object();
    if (fields.input_ == nullptr) return false;
    list_fields(fields, value);
    return fields.good_;
  }

  const json::object* input_ = nullptr; // null: it writes
  json::object output_;
  bool good_ = true;
};

void list_fields(RecordFields& io, AgreedNode& node) {
  io.field("down", node.down);
  io.field("detached", node.detached);
  io.field("fenced", node.fenced);
}

void list_fields(RecordFields& io, std::pair<int, std::string>& served) {
  io.field("member", served.first, kMember);
  io.field("token", served.second);
}

void list_fields(RecordFields& io, std::pair<int, Membership>& revoked) {
  if (io.is_reading()) revoked.second = Membership::RevokedLost;
  io.field("member", revoked.first, kMember);
  io.field("why", revoked.second);
}

// A map by member is stored as an array of its pairs.
template <typename T>
void list_by_member(RecordFields& io, std::string_view name, std::map<int, T>& map) {
  std::vector<std::pair<int, T>> pairs(map.begin(), map.end());
  io.field(name, pairs, {.elements = kMaxMembers});
  for (const auto& [member, value] : pairs) map[member] = value;
}

void list_fields(RecordFields& io, Decision& decision) {
  io.field("serial", decision.serial, {.low = 1});
  io.field("what", decision.what);
  io.field("node", decision.node, kNodeOrNone);
  io.field("term", decision.term);
  io.sparse("other", decision.other, -1, kNodeOrNone);
  io.sparse("by", decision.by, -1, kMemberOrNone);
  io.sparse("token", decision.token);
  io.sparse("why", decision.why);
}

void list_fields(RecordFields& io, Agreed& agreed) {
  io.field("serial", agreed.serial, {.high = kMost - 1});
  io.field("nodes", agreed.nodes, {.elements = kMaxNodes});
  io.field("lost", agreed.lost, kNodeOrNone);
  io.field("candidate", agreed.candidate, kNodeOrNone);
  list_by_member(io, "served", agreed.served);
  list_by_member(io, "revoked", agreed.revoked);
  io.field("log", agreed.log, {.elements = kLogLength});
}

void list_fields(RecordFields& io, NodeSight& node) {
  io.field("sees", node.seen);
  io.sparse("reports", node.reports, 1, {1, kMaxReports});
  io.sparse("at", node.address);
}

void list_fields(RecordFields& io, Wish& wish) {
  io.field("token", wish.token);
  io.field("what", wish.what);
  io.field("node", wish.node, kNodeOrNone);
  io.field("other", wish.other, kNodeOrNone);
  io.field("who", wish.who);
}

void list_fields(RecordFields& io, PeerCommand& command) {
  io.field("id", command.id);
  io.field("to", command.to, kMemberOrNone);
  io.field("action", command.action);
  io.field("node", command.node, kNodeOrNone);
  io.field("timeout", command.timeout);
  io.field("who", command.who);
  io.sparse("force", command.is_forced);
}

// Release 1.0.0 rejects a text beyond kMaxWord, so the rest of a reply follows in pieces.
struct TextPiece {
  std::string text;
  bool operator==(const TextPiece&) const = default;
};

void list_fields(RecordFields& io, TextPiece& piece) {
  io.field("text", piece.text);
}

void list_fields(RecordFields& io, PeerReply& reply) {
  std::vector<TextPiece> more;
  for (std::size_t at = kMaxWord; at < reply.text.size() && more.size() < kMoreWords;
       at += kMaxWord)
    more.push_back({reply.text.substr(at)});
  io.field("id", reply.id);
  io.field("accepted", reply.accepted);
  io.field("text", reply.text);
  io.sparse("more", more, {}, {.elements = kMoreWords});
  if (!io.is_reading()) return;
  for (const TextPiece& piece : more) reply.text += piece.text;
}

void list_fields(RecordFields& io, NodeDrain& drain) {
  io.field("node", drain.node, {0, kMaxNodes - 1});
  io.field("stamp", drain.stamp);
  io.field("idle", drain.idle);
}

void list_fields(RecordFields& io, MemberRecord& member) {
  io.field("name", member.name);
  io.field("host", member.host);
  io.field("port", member.port, kPort);
  io.field("wd_port", member.wd_port, kPort);
  io.field("priority", member.priority);
  io.field("primary", member.primary, kNodeOrNone);
  io.field("knows", member.knows);
  io.field("nodes", member.nodes, {.elements = kMaxNodes});
  io.sparse("format", member.format, 1, {.low = 1});
  io.sparse("stands", member.stands, true);
  io.sparse("reached", member.reached, true);
  io.sparse("wish", member.wish);
  io.sparse("pair", member.pair);
  io.sparse("etcd", member.etcd_works, true);
  io.sparse("vip", member.vip.held);
  io.sparse("ping", member.vip.ping);
  io.sparse("pong", member.vip.pong);
  io.sparse("pids", member.backend_pids, {}, {.low = 1, .elements = kMaxBackendPids});
  if (io.is_reading() || !member.command.id.empty()) {
    // The command of a later release must not hide this member's votes.
    if (!io.try_field("command", member.command) || member.command.id.empty()) member.command = {};
  }
  io.sparse("replies", member.replies, {}, {.elements = kMaxMembers});
  io.sparse("drains", member.drains, {}, {.elements = kMaxNodes});
  io.sparse("stretch", member.stretch_ms);
  io.sparse("overdue", member.overdue);
  io.sparse("synchronous", member.synchronous_version, -1);
  io.sparse("overrules", member.overrules_synchronous);
  io.sparse("vip_set", member.vip_is_set);
  io.sparse("successor", member.successor, -1, kMemberOrNone);
  io.sparse("disk", member.disk, shmem::DiskSpace::Enough);
  io.sparse("obstacle", member.obstacle);
}

void list_fields(RecordFields& io, LeaderRecord& leader) {
  io.field("member", leader.member, kMember);
  io.field("clean", leader.clean);
}

// Takes a copy, because list_fields() serves both directions.
template <typename T> std::string record_text(T record) {
  return json::serialize(RecordFields::write(record));
}

template <typename T> std::optional<T> record_in(std::string_view text) {
  if (text.size() > kMaxText) return std::nullopt;
  json::error_code error; // the result is null then, which is no record
  T record;
  if (!RecordFields::read(json::parse(text, error), record, {})) return std::nullopt;
  return record;
}

} // namespace

std::string short_text(std::string_view text) {
  std::string made(text.substr(0, kMaxWord));
  for (char& c : made) {
    if (c < ' ' || c > '~') c = '?';
  }
  return made;
}

std::string to_text(const Agreed& agreed) {
  return record_text(agreed);
}

std::string to_text(const MemberRecord& member) {
  return record_text(member);
}

std::string to_text(const LeaderRecord& leader) {
  return record_text(leader);
}

std::optional<Agreed> agreed_in(std::string_view text) {
  std::optional<Agreed> agreed = record_in<Agreed>(text);
  if (!agreed) return std::nullopt;
  std::erase_if(agreed->revoked, [](const auto& one) { return one.second == Membership::Member; });
  // Serials begin at 1 and have no gap up to the last, or no member could tell what it has missed.
  std::int64_t serial = agreed->serial - std::ssize(agreed->log);
  if (serial < 0) return std::nullopt;
  for (const Decision& decision : agreed->log) {
    if (decision.serial != ++serial) return std::nullopt;
  }
  return agreed;
}

std::optional<MemberRecord> member_in(std::string_view text) {
  return record_in<MemberRecord>(text);
}

std::optional<LeaderRecord> leader_in(std::string_view text) {
  const std::optional<LeaderRecord> leader = record_in<LeaderRecord>(text);
  return leader && leader->member >= 0 ? leader : std::nullopt;
}

} // namespace weir::watchdog
