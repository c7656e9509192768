#include "watchdog/agreement/records.h"

#include <boost/json.hpp>
#include <limits>
#include <utility>

namespace weir::watchdog {
namespace {

namespace json = boost::json;

constexpr std::size_t kMaxText = std::size_t{1} << 20U; // of one value
constexpr std::size_t kMaxWord = 256;                   // of a name or a reason in it
constexpr std::int64_t kMaxReports = 1000000;
constexpr std::size_t kMoreWords = 3;

// Takes fields out of an object. One that is missing leaves the value as it is; one of the wrong
// kind or range spoils the whole.
class RecordFields {
public:
  explicit RecordFields(const json::value& value)
      : object_(value.if_object()), good_(object_ != nullptr) {}

  bool good() const { return good_; }
  void spoil() { good_ = false; }

  const json::value* find(std::string_view name) const {
    return object_ != nullptr ? object_->if_contains(name) : nullptr;
  }

  template <typename Number>
  void number(std::string_view name, Number& into, std::int64_t low, std::int64_t high) {
    const json::value* found = find(name);
    if (found == nullptr) return;
    const std::int64_t* value = found->if_int64();
    if (value == nullptr || *value < low || *value > high) return spoil();
    into = static_cast<Number>(*value);
  }
  void text(std::string_view name, std::string& into) {
    const json::value* found = find(name);
    if (found == nullptr) return;
    const json::string* value = found->if_string();
    if (value == nullptr || value->size() > kMaxWord) return spoil();
    into.assign(value->data(), value->size());
  }
  void flag(std::string_view name, bool& into) {
    const json::value* found = find(name);
    if (found == nullptr) return;
    const bool* value = found->if_bool();
    if (value == nullptr) return spoil();
    into = *value;
  }
  template <typename E> void word(std::string_view name, E& into) {
    std::string text_of_it;
    text(name, text_of_it);
    bool is_known = text_of_it.empty();
    boost::mp11::mp_for_each<boost::describe::describe_enumerators<E>>([&](auto enumerator) {
      if (text_of_it != enumerator.name) return;
      into = enumerator.value;
      is_known = true;
    });
    if (!is_known) spoil();
  }
  // Calls TAKE for each element of the array NAME, which has at most MOST.
  template <typename Take> void each(std::string_view name, std::size_t most, Take take) {
    const json::value* found = find(name);
    if (found == nullptr) return;
    const json::array* array = found->if_array();
    if (array == nullptr || array->size() > most) return spoil();
    for (const json::value& value : *array) {
      RecordFields fields(value);
      take(fields);
      good_ = good_ && fields.good();
    }
  }
  void pids(std::string_view name, std::vector<std::int32_t>& into) {
    const json::value* found = find(name);
    if (found == nullptr) return;
    const json::array* array = found->if_array();
    if (array == nullptr || array->size() > kMaxBackendPids) return spoil();
    for (const json::value& value : *array) {
      const std::int64_t* pid = value.if_int64();
      if (pid == nullptr || *pid <= 0 || *pid > std::numeric_limits<std::int32_t>::max())
        return spoil();
      into.push_back(static_cast<std::int32_t>(*pid));
    }
  }

private:
  const json::object* object_;
  bool good_;
};

// Null, which RecordFields rejects, if the text is too long or is not JSON.
json::value parse_record(std::string_view text) {
  if (text.size() > kMaxText) return nullptr;
  json::error_code error;
  return json::parse(json::string_view(text.data(), text.size()), error);
}

constexpr std::int64_t kMost = std::numeric_limits<std::int64_t>::max();

json::value to_json(const Decision& decision) {
  json::object made{{"serial", decision.serial},
                    {"what", enum_name(decision.what)},
                    {"node", decision.node},
                    {"term", decision.term}};
  if (decision.other >= 0) made["other"] = decision.other;
  if (decision.by >= 0) made["by"] = decision.by;
  if (!decision.token.empty()) made["token"] = short_text(decision.token);
  if (!decision.why.empty()) made["why"] = short_text(decision.why);
  return made;
}

// Release 1.0.0 rejects a text beyond kMaxWord, so the rest follows in pieces.
json::value to_json(const PeerReply& reply) {
  json::object made{
      {"id", short_text(reply.id)}, {"accepted", reply.accepted}, {"text", short_text(reply.text)}};
  json::array more;
  for (std::size_t at = kMaxWord; at < reply.text.size() && more.size() < kMoreWords;
       at += kMaxWord)
    more.push_back(json::object{{"text", short_text(reply.text.substr(at))}});
  if (!more.empty()) made["more"] = std::move(more);
  return made;
}

Decision decision_in(RecordFields& fields) {
  Decision decision;
  fields.number("serial", decision.serial, 1, kMost);
  fields.word("what", decision.what);
  fields.number("node", decision.node, -1, kMaxNodes - 1);
  fields.number("other", decision.other, -1, kMaxNodes - 1);
  fields.number("by", decision.by, -1, kMaxMembers - 1);
  fields.number("term", decision.term, 0, kMost);
  fields.text("token", decision.token);
  fields.text("why", decision.why);
  return decision;
}

// The fields that are left out while they have their defaults.
void write_optional_fields(const MemberRecord& member, json::object& out) {
  if (member.pair) out["pair"] = true;
  if (!member.etcd_works) out["etcd"] = false;
  if (member.vip.held) out["vip"] = true;
  if (member.vip.ping != 0) out["ping"] = member.vip.ping;
  if (member.vip.pong != 0) out["pong"] = member.vip.pong;
  if (!member.backend_pids.empty())
    out["pids"] = json::array(member.backend_pids.begin(), member.backend_pids.end());
  if (const PeerCommand& command = member.command; !command.id.empty()) {
    out["command"] =
        json::object{{"id", short_text(command.id)},        {"to", command.to},
                     {"action", enum_name(command.action)}, {"node", command.node},
                     {"timeout", command.timeout},          {"who", short_text(command.who)}};
    if (command.is_forced) out["command"].as_object()["force"] = true;
  }
  json::array replies;
  for (const PeerReply& reply : member.replies) replies.push_back(to_json(reply));
  if (!replies.empty()) out["replies"] = std::move(replies);
  json::array drains;
  for (const NodeDrain& drain : member.drains)
    drains.push_back(
        json::object{{"node", drain.node}, {"stamp", drain.stamp}, {"idle", drain.idle}});
  if (!drains.empty()) out["drains"] = std::move(drains);
  if (member.stretch_ms > 0) out["stretch"] = member.stretch_ms;
  if (member.overdue) out["overdue"] = true;
  if (member.synchronous_version >= 0) out["synchronous"] = member.synchronous_version;
  if (member.overrules_synchronous) out["overrules"] = true;
}

void read_optional_fields(RecordFields& fields, MemberRecord& member) {
  fields.flag("pair", member.pair);
  fields.flag("etcd", member.etcd_works);
  fields.flag("vip", member.vip.held);
  fields.number("ping", member.vip.ping, 0, kMost);
  fields.number("pong", member.vip.pong, 0, kMost);
  fields.pids("pids", member.backend_pids);
  fields.number("synchronous", member.synchronous_version, 0, kMost);
  fields.number("stretch", member.stretch_ms, 0, kMost);
  fields.flag("overdue", member.overdue);
  fields.flag("overrules", member.overrules_synchronous);
  fields.each("replies", kMaxMembers, [&](RecordFields& one) {
    PeerReply& reply = member.replies.emplace_back();
    one.text("id", reply.id);
    one.flag("accepted", reply.accepted);
    one.text("text", reply.text);
    one.each("more", kMoreWords, [&](RecordFields& piece) {
      std::string text;
      piece.text("text", text);
      reply.text += text;
    });
  });
  fields.each("drains", kMaxNodes, [&](RecordFields& one) {
    NodeDrain& drain = member.drains.emplace_back();
    one.number("node", drain.node, 0, kMaxNodes - 1);
    one.number("stamp", drain.stamp, 0, kMost);
    one.flag("idle", drain.idle);
  });
  const json::value* found = fields.find("command");
  if (found == nullptr) return;
  RecordFields command(*found);
  command.text("id", member.command.id);
  command.number("to", member.command.to, -1, kMaxMembers - 1);
  command.word("action", member.command.action);
  command.number("node", member.command.node, -1, kMaxNodes - 1);
  command.number("timeout", member.command.timeout, 0, std::numeric_limits<int>::max());
  command.text("who", member.command.who);
  command.flag("force", member.command.is_forced);
  // The command of a later release must not hide this member's votes.
  if (!command.good() || member.command.id.empty()) member.command = {};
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
  json::array nodes;
  for (const AgreedNode& node : agreed.nodes)
    nodes.push_back(
        json::object{{"down", node.down}, {"detached", node.detached}, {"fenced", node.fenced}});
  json::array served;
  for (const auto& [member, token] : agreed.served)
    served.push_back(json::object{{"member", member}, {"token", short_text(token)}});
  json::array revoked;
  for (const auto& [member, why] : agreed.revoked)
    revoked.push_back(json::object{{"member", member}, {"why", enum_name(why)}});
  json::array log;
  for (const Decision& decision : agreed.log) log.push_back(to_json(decision));
  return json::serialize(json::object{{"serial", agreed.serial},
                                      {"nodes", std::move(nodes)},
                                      {"lost", agreed.lost},
                                      {"candidate", agreed.candidate},
                                      {"served", std::move(served)},
                                      {"revoked", std::move(revoked)},
                                      {"log", std::move(log)}});
}

std::optional<Agreed> agreed_in(std::string_view text) {
  const json::value value = parse_record(text);
  RecordFields fields(value);
  Agreed agreed;
  fields.number("serial", agreed.serial, 0, kMost - 1);
  fields.number("lost", agreed.lost, -1, kMaxNodes - 1);
  fields.number("candidate", agreed.candidate, -1, kMaxNodes - 1);
  fields.each("nodes", kMaxNodes, [&](RecordFields& one) {
    AgreedNode& node = agreed.nodes.emplace_back();
    one.flag("down", node.down);
    one.flag("detached", node.detached);
    one.flag("fenced", node.fenced);
  });
  fields.each("served", kMaxMembers, [&](RecordFields& one) {
    int member = 0;
    std::string token;
    one.number("member", member, 0, kMaxMembers - 1);
    one.text("token", token);
    agreed.served[member] = token;
  });
  fields.each("revoked", kMaxMembers, [&](RecordFields& one) {
    int member = 0;
    Membership why = Membership::RevokedLost;
    one.number("member", member, 0, kMaxMembers - 1);
    one.word("why", why);
    if (why != Membership::Member) agreed.revoked[member] = why;
  });
  // Without a gap up to the last one: else nobody could tell what he has missed.
  fields.each("log", kLogLength,
              [&](RecordFields& one) { agreed.log.push_back(decision_in(one)); });
  if (std::ssize(agreed.log) > agreed.serial) fields.spoil(); // serials begin at 1
  for (std::size_t i = 0; i < agreed.log.size(); ++i) {
    if (agreed.log[i].serial !=
        agreed.serial - static_cast<std::int64_t>(agreed.log.size() - 1 - i))
      fields.spoil();
  }
  if (!fields.good()) return std::nullopt;
  return agreed;
}

std::string to_text(const MemberRecord& member) {
  json::array nodes;
  for (const NodeSight& node : member.nodes) {
    json::object made{{"sees", enum_name(node.seen)}};
    if (node.reports != 1) made["reports"] = node.reports;
    if (!node.address.empty()) made["at"] = short_text(node.address);
    nodes.push_back(std::move(made));
  }
  json::object made{{"name", short_text(member.name)},
                    {"host", short_text(member.host)},
                    {"port", member.port},
                    {"wd_port", member.wd_port},
                    {"priority", member.priority},
                    {"primary", member.primary},
                    {"knows", member.knows},
                    {"nodes", std::move(nodes)},
                    {"format", member.format}};
  if (!member.stands) made["stands"] = false;
  if (!member.reached) made["reached"] = false;
  if (!member.wish.token.empty()) {
    made["wish"] = json::object{{"token", short_text(member.wish.token)},
                                {"what", enum_name(member.wish.what)},
                                {"node", member.wish.node},
                                {"other", member.wish.other},
                                {"who", short_text(member.wish.who)}};
  }
  write_optional_fields(member, made);
  if (member.vip_is_set) made["vip_set"] = true;
  if (member.successor >= 0) made["successor"] = member.successor;
  if (member.disk != shmem::DiskSpace::Enough) made["disk"] = enum_name(member.disk);
  if (!member.obstacle.empty()) made["obstacle"] = short_text(member.obstacle);
  return json::serialize(made);
}

std::optional<MemberRecord> member_in(std::string_view text) {
  const json::value value = parse_record(text);
  RecordFields fields(value);
  MemberRecord member;
  member.format = 1; // which has no such field
  fields.number("format", member.format, 1, std::numeric_limits<int>::max());
  fields.text("name", member.name);
  fields.text("host", member.host);
  fields.number("port", member.port, 0, 65535);
  fields.number("wd_port", member.wd_port, 0, 65535);
  fields.number("priority", member.priority, 0, std::numeric_limits<int>::max());
  fields.flag("stands", member.stands);
  fields.flag("reached", member.reached);
  fields.number("primary", member.primary, -1, kMaxNodes - 1);
  fields.number("knows", member.knows, 0, kMost);
  fields.each("nodes", kMaxNodes, [&](RecordFields& one) {
    NodeSight& node = member.nodes.emplace_back();
    one.word("sees", node.seen);
    one.number("reports", node.reports, 1, kMaxReports);
    one.text("at", node.address);
  });
  if (const json::value* found = fields.find("wish")) {
    RecordFields wish(*found);
    wish.text("token", member.wish.token);
    wish.word("what", member.wish.what);
    wish.number("node", member.wish.node, -1, kMaxNodes - 1);
    wish.number("other", member.wish.other, -1, kMaxNodes - 1);
    wish.text("who", member.wish.who);
    if (!wish.good()) fields.spoil();
  }
  read_optional_fields(fields, member);
  fields.flag("vip_set", member.vip_is_set);
  fields.number("successor", member.successor, -1, kMaxMembers - 1);
  fields.word("disk", member.disk);
  fields.text("obstacle", member.obstacle);
  if (!fields.good()) return std::nullopt;
  return member;
}

std::string to_text(const LeaderRecord& leader) {
  return json::serialize(json::object{{"member", leader.member}, {"clean", leader.clean}});
}

std::optional<LeaderRecord> leader_in(std::string_view text) {
  const json::value value = parse_record(text);
  RecordFields fields(value);
  LeaderRecord leader;
  fields.number("member", leader.member, 0, kMaxMembers - 1);
  fields.flag("clean", leader.clean);
  if (!fields.good() || leader.member < 0) return std::nullopt;
  return leader;
}

} // namespace weir::watchdog
