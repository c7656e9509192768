#include "common/etcd/etcd_answers.h"

#include <fmt/format.h>

#include <array>
#include <boost/json.hpp>
#include <limits>
#include <utility>

#include "common/base/number.h"

namespace weir::etcd {
namespace {

namespace json = boost::json;

constexpr std::size_t kDeepest = 16;
constexpr std::size_t kLongestMessage = 300;
constexpr std::size_t kMostMembers = 100;

std::unexpected<EtcdError> malformed(std::string_view what) {
  return std::unexpected(
      EtcdError{KvStatus::Unknown, fmt::format("invalid response from etcd ({})", what)});
}

// Printable and short: it goes into the log.
std::string tame(std::string_view text) {
  std::string out;
  for (const char c : text.substr(0, kLongestMessage)) out += c >= ' ' && c <= '~' ? c : '?';
  return out;
}

EtcdResult<json::value> parse(std::string_view text) {
  json::parse_options options;
  options.max_depth = kDeepest;
  json::error_code error;
  json::value value = json::parse({text.data(), text.size()}, error, {}, options);
  if (error) return malformed(error.message());
  return value;
}

// The fields of one object. A missing one is empty; once one had the wrong type the reader stays
// failed.
class Fields {
public:
  Fields(const json::value* value, const char*& problem) : problem_(&problem) {
    if (value == nullptr) return;
    object_ = value->if_object();
    if (object_ == nullptr && !value->is_null()) problem = "expected an object";
  }

  const json::value* get(std::string_view name) const {
    return object_ == nullptr ? nullptr : object_->if_contains({name.data(), name.size()});
  }
  Fields object(std::string_view name) const { return {get(name), *problem_}; }
  std::string_view text(std::string_view name) const {
    const json::value* value = get(name);
    if (value == nullptr || value->is_null()) return {};
    const json::string* text = value->if_string();
    if (text == nullptr) return refuse(name.data()), std::string_view();
    return {text->data(), text->size()};
  }
  std::string bytes(std::string_view name) const {
    auto decoded = base64_decode(text(name));
    if (!decoded) return refuse(name.data()), std::string();
    return *std::move(decoded);
  }
  bool flag(std::string_view name) const {
    const json::value* value = get(name);
    if (value == nullptr || value->is_null()) return false;
    if (!value->is_bool()) return refuse(name.data()), false;
    return value->get_bool();
  }
  template <typename Number> Number number(std::string_view name) const {
    const json::value* value = get(name);
    if (value == nullptr || value->is_null()) return 0;
    std::optional<std::uint64_t> found;
    if (const json::string* text = value->if_string()) {
      found = parse_number<std::uint64_t>({text->data(), text->size()});
    } else if (const std::uint64_t* large = value->if_uint64()) {
      found = *large;
    } else if (const std::int64_t* small = value->if_int64(); small != nullptr && *small >= 0) {
      found = static_cast<std::uint64_t>(*small);
    }
    if (!found || *found > static_cast<std::uint64_t>(std::numeric_limits<Number>::max()))
      return refuse(name.data()), 0;
    return static_cast<Number>(*found);
  }
  template <typename Each> void each(std::string_view name, Each call) const {
    const json::value* value = get(name);
    if (value == nullptr || value->is_null()) return;
    const json::array* array = value->if_array();
    if (array == nullptr) return refuse(name.data());
    for (const json::value& item : *array) call(item);
  }
  std::vector<std::string> texts(std::string_view name) const {
    std::vector<std::string> all;
    each(name, [&](const json::value& item) {
      const json::string* text = item.if_string();
      if (text == nullptr) return refuse(name.data());
      all.emplace_back(text->data(), text->size());
    });
    return all;
  }

private:
  void refuse(const char* name) const {
    if (*problem_ == nullptr) *problem_ = name;
  }
  const json::object* object_ = nullptr;
  const char** problem_;
};

KeyValue read_key(const Fields& fields) {
  return {fields.bytes("key"), fields.bytes("value"),
          fields.number<std::int64_t>("create_revision"),
          fields.number<std::int64_t>("mod_revision"), fields.number<std::int64_t>("lease")};
}

// NAME of the id differs between the two lists.
ListedMember read_member(const Fields& fields, std::string_view id) {
  return {fields.number<std::uint64_t>(id), std::string(fields.text("name")),
          fields.texts("peerURLs"), fields.texts("clientURLs")};
}

EtcdAnswer read_fields(const Fields& fields, const char*& problem) {
  EtcdAnswer answer;
  const Fields header = fields.object("header");
  answer.cluster = header.number<std::uint64_t>("cluster_id");
  answer.member = header.number<std::uint64_t>("member_id");
  answer.revision = header.number<std::int64_t>("revision");
  fields.each("kvs", [&](const json::value& item) {
    answer.keys.push_back(read_key({&item, problem}));
  });
  answer.succeeded = fields.flag("succeeded");
  answer.lease = fields.number<std::int64_t>("ID");
  answer.ttl = fields.number<std::int64_t>("TTL");
  answer.cancelled = fields.flag("canceled");
  answer.compacted = fields.number<std::int64_t>("compact_revision");
  fields.each("events", [&](const json::value& item) {
    answer.changes.push_back(read_key(Fields(&item, problem).object("kv")));
  });
  answer.leader = fields.number<std::uint64_t>("leader");
  for (const std::string& error : fields.texts("errors"))
    answer.is_full = answer.is_full || error.find("NOSPACE") != std::string::npos;
  fields.each("members", [&](const json::value& item) {
    answer.members.push_back(read_member({&item, problem}, "ID"));
  });
  if (answer.members.size() > kMostMembers) problem = "members";
  answer.token = fields.text("token");
  return answer;
}

struct Meaning {
  std::string_view words;
  KvStatus status;
  bool login = false;
};
// As etcd 3.4 to 3.7 say it. Anything else leaves open whether something was done.
constexpr std::array kMeanings{
    Meaning{"requested lease not found", KvStatus::LeaseGone},
    Meaning{"required revision has been compacted", KvStatus::Compacted},
    Meaning{"invalid auth token", KvStatus::Unauthorised, true},
    Meaning{"auth token is not provided", KvStatus::Unauthorised, true},
    Meaning{"user name is empty", KvStatus::Unauthorised, true},
    Meaning{"revision of auth store is old", KvStatus::Unauthorised, true},
    Meaning{"authentication failed", KvStatus::Unauthorised},
    Meaning{"authentication is not enabled", KvStatus::Unauthorised},
    Meaning{"permission denied", KvStatus::Unauthorised},
    Meaning{"database space exceeded", KvStatus::Refused},
    Meaning{"duplicate key given", KvStatus::Refused},
    Meaning{"too many operations", KvStatus::Refused},
    Meaning{"request is too large", KvStatus::Refused},
    Meaning{"too many requests", KvStatus::Refused},
    Meaning{"key is not provided", KvStatus::Refused},
    Meaning{"unhealthy cluster", KvStatus::Refused},
    Meaning{"unknown field", KvStatus::Refused},
    Meaning{"illegal base64", KvStatus::Refused},
};

constexpr int kUnauthenticated = 16; // gRPC status code

// An endpoint that lacks the path has another API version, or is no etcd at all.
KvStatus status_of_http(int status) {
  return status == 404 || status == 501 ? KvStatus::Refused : KvStatus::Unknown;
}

// The form of an error depends on the version of grpc-gateway that etcd was built with:
//   version 1: {"error":"...","code":16}, in a stream {"error":{"grpc_code":16,"message":"..."}}
//   version 2: {"code":16,"message":"..."}, in a stream {"error":{"code":16,"message":"..."}}
std::optional<EtcdError> read_error(int http_status, const json::value& value) {
  const char* problem = nullptr;
  const Fields outer(&value, problem);
  const json::value* error = outer.get("error");
  if (error == nullptr && outer.get("code") == nullptr) return std::nullopt;
  const Fields fields = error != nullptr && error->is_object() ? outer.object("error") : outer;
  std::string text = tame(fields.text(fields.get("message") != nullptr ? "message" : "error"));
  for (const auto& [words, status, login] : kMeanings) {
    if (text.find(words) != std::string::npos) return EtcdError{status, text, login};
  }
  if (text.empty()) text = "error without a message";
  if (fields.number<int>("code") == kUnauthenticated ||
      fields.number<int>("grpc_code") == kUnauthenticated) {
    return EtcdError{KvStatus::Unauthorised, text, true};
  }
  return EtcdError{status_of_http(http_status), text};
}

// In a stream, the answer is the field "result" of each line.
EtcdResult<EtcdAnswer> read_response(int status, std::string_view text, bool streamed) {
  const auto value = parse(text);
  if (auto error = value ? read_error(status, *value) : std::nullopt)
    return std::unexpected(*std::move(error));
  if (status != 200)
    return std::unexpected(
        EtcdError{status_of_http(status), fmt::format("HTTP status {}: {}", status, tame(text))});
  if (!value) return std::unexpected(value.error());
  const json::value* result =
      streamed && value->is_object() ? value->get_object().if_contains("result") : &*value;
  if (result == nullptr || !result->is_object()) return malformed("expected an object");
  const char* problem = nullptr;
  EtcdAnswer answer = read_fields({result, problem}, problem);
  if (problem != nullptr) return malformed(problem);
  return answer;
}

} // namespace

EtcdResult<EtcdAnswer> read_answer(int status, std::string_view body) {
  return read_response(status, body, false);
}

EtcdResult<EtcdAnswer> read_streamed(int status, std::string_view line) {
  return read_response(status, line, true);
}

EtcdResult<std::vector<ListedMember>> read_peer_list(std::string_view body) {
  const auto value = parse(body);
  if (!value) return std::unexpected(value.error());
  const json::array* list = value->if_array();
  if (list == nullptr || list->size() > kMostMembers) return malformed("expected a member list");
  const char* problem = nullptr;
  std::vector<ListedMember> members;
  for (const json::value& item : *list) members.push_back(read_member({&item, problem}, "id"));
  if (problem != nullptr) return malformed(problem);
  return members;
}

} // namespace weir::etcd
