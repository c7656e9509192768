// Counts the connections of each statement and pool in this child's shmem::UsageTable, and adds up
// the tables of all children. Keys are hashes and never 0. Nothing here allocates.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "common/admin/pins.h"
#include "common/base/io/event.h"
#include "common/shmem/mapping.h"

namespace weir::child {

// Connections by what holds them, indexed by admin::Pin. Pin::None counts those that are at work,
// and Pin::Transaction those that are idle in a transaction.
using Holders = std::array<std::int32_t, shmem::kMaxPins>;

class UsageCounts {
public:
  // A request for a connection and then that connection, or one call of a limited statement. It
  // counts for its pool and its statement while this object exists.
  class Hold {
  public:
    Hold() = default;
    Hold(Hold&& other) noexcept { *this = std::move(other); }
    Hold& operator=(Hold&& other) noexcept;
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;
    ~Hold() { reset(); }

    explicit operator bool() const { return owner_ != nullptr; }
    bool has_statement() const { return statement_ != shmem::UsageTable::kNoRow; }
    bool is_for(std::uint64_t statement) const { return this->statement() == statement; }
    std::uint64_t statement() const; // its key; 0 if it has none
    // See Holders. A request that still waits has none.
    void set_holder(std::optional<admin::Pin> holder);
    // The pool stays counted, as for a pin or a request that must queue.
    void leave_statement();
    // The same, and the call counts as finished.
    void finish();
    void reset() {
      if (owner_ != nullptr) release();
    }

  private:
    friend class UsageCounts;
    void release();

    UsageCounts* owner_ = nullptr;
    std::size_t statement_ = shmem::UsageTable::kNoRow;
    std::size_t pool_ = shmem::UsageTable::kNoRow;
    std::optional<admin::Pin> holder_;
  };

  struct Sum {
    std::int32_t count = 0;
    std::int32_t idle = 0;      // of a pool: in a transaction, or with an advisory lock
    std::int32_t pinned = 0;    // of a pool
    std::uint32_t finished = 0; // of a statement: its calls; it wraps around
  };
  enum class Among : std::uint8_t { ThisChild, AllChildren };

  UsageCounts(shmem::Mapping& mapping, int slot, EventLoop& loop);

  // A different value in each run of pgweir, so that a client cannot aim at a row.
  std::uint64_t key_of(std::uint64_t scope, std::uint64_t name) const;
  std::uint64_t key_of_pool(std::string_view database, std::string_view user, int node) const;

  // Each has no effect if the hold already has one, or if the table has no room for the key.
  void add_pool(Hold& hold, std::uint64_t pool) { add(hold, hold.pool_, pool); }
  void add_statement(Hold& hold, std::uint64_t statement) { add(hold, hold.statement_, statement); }
  // Includes the holds that any child has taken before this child's latest.
  Sum sum(std::uint64_t key, Among among = Among::AllChildren) const;
  Holders holders(std::uint64_t pool) const;

  void note_user(std::uint64_t pool, std::uint64_t fingerprint);
  // The latest note_user() of any child for another statement.
  Monotonic last_other_use(std::uint64_t pool, std::uint64_t fingerprint) const;

  // Publishes since when the statement's first deferred call waits. It must be repeated at least
  // every kPollPatience, or the other children ignore it. Monotonic{} withdraws it.
  static constexpr Milliseconds kPollPatience{200};
  void set_deferred(std::uint64_t statement, Monotonic since);
  // The other children whose first deferred call of a statement is older than `before`.
  struct Ahead {
    std::int32_t children = 0;
    int oldest = -1; // its slot
  };
  Ahead deferred_before(std::uint64_t statement, Monotonic before) const;

  void publish(std::uint64_t pool, const shmem::PoolFiller& filler);

private:
  std::int64_t now_us() const { return monotonic_microseconds(loop_.now()); }
  std::size_t row_for(std::uint64_t key);
  void add(Hold& hold, std::size_t& row, std::uint64_t key);
  template <typename Visit> void each_row(std::uint64_t key, Among among, Visit visit) const;

  shmem::Mapping& mapping_;
  const int slot_;
  EventLoop& loop_;
  shmem::UsageTable& table_;
  std::vector<std::int64_t> used_at_us_; // by row
  bool warned_of_full_table_ = false;
};

} // namespace weir::child
