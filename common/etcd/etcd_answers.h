// What etcd's v3 JSON API answers, as values. Pure. Nothing of it is trusted: a field of the wrong
// type, a number that does not fit or a text that is cut short makes the whole answer an error.
//
// etcd writes 64-bit numbers as strings and keys and values in base64, and leaves out what is 0,
// empty or false.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/base64.h"
#include "common/etcd/kv.h"

namespace weir::etcd {

struct ListedMember {
  std::uint64_t id = 0;
  std::string name; // empty until it has been started
  std::vector<std::string> peer_urls;
  std::vector<std::string> client_urls; // empty until it has once belonged to a cluster that works
  bool operator==(const ListedMember&) const = default;
};

// Each request has its own fields of these.
struct EtcdAnswer {
  std::uint64_t cluster = 0; // 0: not told
  std::uint64_t member = 0;  // the one that answers
  Revision revision = 0;
  // of a range
  std::vector<KeyValue> keys;
  // of a transaction
  bool succeeded = false;
  // of leases
  LeaseId lease = 0;
  std::int64_t ttl = 0; // seconds; 0: there is no such lease
  // of a watch
  bool cancelled = false;
  Revision compacted = 0; // what is older than this revision cannot be had any more
  std::vector<KeyValue> changes;
  // of a member's status, and of the cluster's list
  std::uint64_t leader = 0;
  bool is_full = false;
  std::vector<ListedMember> members;
  // of a login
  std::string token;
};

// Unknown also for an answer that cannot be understood: who knows what it wanted to say.
struct EtcdError {
  KvStatus status = KvStatus::Unknown;
  std::string message; // printable and short
  bool login = false;  // a new one may help
};
template <typename T> using EtcdResult = std::expected<T, EtcdError>;

// STATUS is HTTP's.
EtcdResult<EtcdAnswer> read_answer(int status, std::string_view body);
// A line of a stream, of which a watch has many and a prolonged lease one.
EtcdResult<EtcdAnswer> read_streamed(int status, std::string_view line);
// The list that a member gives to its like (GET /members on the port for peers), in whatever state
// it is.
EtcdResult<std::vector<ListedMember>> read_peer_list(std::string_view body);

} // namespace weir::etcd
