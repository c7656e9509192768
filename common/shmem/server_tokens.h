// The results of server_password_command, by host, port and user, shared by all processes.
//
// Any process looks tokens up, and a lookup of a new key adds it. Only the parent runs the command:
// it takes the jobs that are due and stores their results. A token is renewed after half of its
// lifetime. No call waits, and time is a parameter.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "common/base/clock.h"
#include "common/base/result.h"
#include "common/shmem/robust_mutex.h"
#include "common/shmem/views/node_view.h"

namespace weir::shmem {

struct TokenKey {
  std::string host; // as configured
  int port = 0;
  std::string user;
};

class ServerTokens {
public:
  static constexpr std::size_t kCapacity = 1024;
  static constexpr std::size_t kMaxTokenBytes = 16384;
  // A key that no login has used for so long is forgotten, and no longer renewed.
  static constexpr std::chrono::hours kIdleLimit{2};
  // The same for a key without a valid token. A full table also evicts keys after this time.
  static constexpr std::chrono::minutes kShortIdleLimit{1};

  // The parent, before its first fork. The table has a shared mapping of its own, which core dumps
  // leave out. Only the pages in use cost memory.
  static Result<std::shared_ptr<ServerTokens>> create();
  ServerTokens() = delete;

  // Service: the login of a health check, a failover or the like. Its key never becomes idle.
  enum class Use : std::uint8_t { Client, Service };

  struct Lookup {
    enum class State : std::uint8_t { Pending, Ready, Failed, TableFull };
    State state = State::Pending;
    std::string text;          // Ready: the token. Failed: what went wrong with the command.
    std::uint64_t version = 0; // of the token
    bool wakes_parent = false; // the lookup has made a job due
  };
  // `refused` is the version of a token that the server has rejected, or 0. It is replaced at once,
  // except during a pause that grows until accepted() is called.
  Lookup find(const TokenKey& key, Use use, std::uint64_t refused, Monotonic now);
  void accepted(const TokenKey& key);
  // A login has failed with the key's token. True only for the first call since accepted().
  bool first_rejection(const TokenKey& key);

  // The parent's side.
  struct Job {
    std::uint64_t id = 0;
    TokenKey key;
    std::string last_problem; // empty unless the previous run has failed
  };
  struct Next {
    std::optional<Job> job;
    Monotonic look_again = Monotonic::max(); // if there is no job
  };
  // A key has one job at a time. Service keys come first.
  Next take_job(Monotonic now);
  // These return false if another process holds the table. Call them again shortly.
  bool store(const Job& job, std::string_view token, Milliseconds lifetime, Monotonic now);
  bool store_problem(const Job& job, std::string_view problem, Monotonic now);
  bool forget(const Job& job);
  bool clear();

private:
  struct Entry {
    std::uint64_t hash; // of the key; 0: the entry is free
    FixedText<256> host;
    FixedText<256> user;
    int port;
    Use use;
    Monotonic used_at;
    Monotonic due_at;  // of the next job
    std::uint64_t job; // the running one, or 0
    bool awaited;      // lookups wait for the next result
    int failures;      // of the command, in a row
    FixedText<128> problem;
    bool rejected;         // a login has failed since a token was last accepted
    int refusals;          // replacements since a token was last accepted
    Monotonic replace_at;  // a refusal before this moment causes no replacement
    std::uint64_t version; // the job that has produced the token
    Monotonic expires_at;
    std::size_t token_size;
  };
  class Lock;

  Entry* entry_of(const TokenKey& key);
  Entry* entry_of(const Job& job);
  Entry* add(const TokenKey& key, Monotonic now);
  void erase(Entry& entry);
  void erase_all();
  static void end_job(Entry& entry, Monotonic now);
  char* token_of(const Entry& entry);

  RobustMutex mutex_;
  std::uint64_t last_job_;
  std::size_t used_; // entries that have ever been used
  std::array<Entry, kCapacity> entries_;
  std::array<std::array<char, kMaxTokenBytes>, kCapacity> tokens_;
};

} // namespace weir::shmem
