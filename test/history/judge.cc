#include "test/history/judge.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::test::history {
namespace {

using KeyAndValue = std::pair<int, int>;

// For one key, the operation with the highest value among those that completed before a time.
class Timeline {
public:
  // Operations must be added in the order of their completion.
  void add(const Operation& operation) {
    if (steps_.empty() || operation.value > steps_.back()->value) steps_.push_back(&operation);
  }
  const Operation* before(Micros time) const {
    const auto end = std::partition_point(
        steps_.begin(), steps_.end(), [&](const Operation* op) { return op->completed < time; });
    return end == steps_.begin() ? nullptr : *(end - 1);
  }

private:
  std::vector<const Operation*> steps_;
};

struct KeyTimelines {
  Timeline acknowledged;
  Timeline visible; // acknowledged, signaled, or read on the primary
  Timeline read_anywhere;
  std::map<int, Timeline> known_to_proxy;
};

// What the earlier operations of one connection require of its next read.
struct ConnectionState {
  std::map<int, const Operation*> written; // by key; includes signals
  std::map<int, const Operation*> read;    // by key
  // The read that saw the most recently sent write. Every write that was acknowledged before that
  // one was sent precedes it in the WAL, so the connection has read a state that includes it.
  const Operation* newest_read = nullptr;
  Micros horizon = 0;
};

bool misses(const Operation& read, const Operation* evidence) {
  return evidence != nullptr && read.value < evidence->value;
}

class Judge {
public:
  Judge(const History& history, Guarantee guarantee) : history_(history), guarantee_(guarantee) {}

  Verdict run() {
    index_writes();
    build_timelines();
    for (const Operation& operation : history_.operations) {
      if (operation.outcome != Outcome::Ok) continue;
      ConnectionState& connection = connections_[operation.connection];
      if (operation.action == Action::Read) {
        check_read(operation, connection);
      } else if (proves_commit(operation)) {
        keep_highest(connection.written[operation.key], operation);
      }
    }
    for (const auto& [id, write] : writes_) check_final_state(id, write);
    return std::move(verdict_);
  }

private:
  struct Write {
    const Operation* operation = nullptr;
    const Operation* reader = nullptr;
    std::array<int, 2> rows{}; // in the final state of each table
  };

  static void keep_highest(const Operation*& kept, const Operation& operation) {
    if (kept == nullptr || operation.value >= kept->value) kept = &operation;
  }

  Write* write_of(const Operation& operation) {
    const auto found = writes_.find({operation.key, operation.value});
    return found == writes_.end() || found->second.operation == nullptr ? nullptr : &found->second;
  }

  // A lock is also released by a rollback, so a signal counts only if the write was committed.
  bool proves_commit(const Operation& operation) {
    const Write* write = write_of(operation);
    if (write == nullptr || write->operation->outcome == Outcome::Failed) return false;
    return operation.action != Action::Signal || write->rows[0] > 0;
  }

  void index_writes() {
    for (const Operation& operation : history_.operations) {
      if (operation.action == Action::Write)
        writes_[{operation.key, operation.value}].operation = &operation;
    }
    int key = 0;
    for (const auto& tables : history_.final_rows) {
      for (const int value : tables[0]) ++writes_[{key, value}].rows[0];
      for (const int value : tables[1]) ++writes_[{key, value}].rows[1];
      ++key;
    }
  }

  void build_timelines() {
    std::vector<const Operation*> proofs;
    for (const Operation& operation : history_.operations) {
      if (operation.outcome == Outcome::Ok && proves_commit(operation))
        proofs.push_back(&operation);
    }
    std::sort(proofs.begin(), proofs.end(),
              [](const Operation* a, const Operation* b) { return a->completed < b->completed; });
    for (const Operation* proof : proofs) {
      KeyTimelines& key = keys_[proof->key];
      if (proof->action == Action::Read) {
        key.read_anywhere.add(*proof);
        if (proof->role == Role::Primary) key.visible.add(*proof);
        continue;
      }
      key.visible.add(*proof);
      if (proof->action == Action::Write) key.acknowledged.add(*proof);
      if (write_of(*proof)->operation->proxy == proof->proxy)
        key.known_to_proxy[proof->proxy].add(*proof);
    }
  }

  void check_read(const Operation& read, ConnectionState& connection) {
    if (read.value != read.second_value) {
      report(AnomalyKind::Fractured, read, std::max(read.value, read.second_value), nullptr);
      return;
    }
    Write* write = write_of(read);
    const Operation* source = write != nullptr ? write->operation : nullptr;
    if (read.value != 0 && (!proves_commit(read) || source->invoked > read.completed)) {
      report(AnomalyKind::Phantom, read, read.value, source);
      return;
    }
    check_freshness(read, connection);
    check_order(read, connection);
    if (write == nullptr) return;
    write->reader = &read;
    keep_highest(connection.read[read.key], read);
    if (source->invoked > connection.horizon) {
      connection.horizon = source->invoked;
      connection.newest_read = &read;
    }
  }

  void check_freshness(const Operation& read, ConnectionState& connection) {
    KeyTimelines& key = keys_[read.key];
    const Operation* required = connection.written[read.key];
    if (required != nullptr && is_exempt(read, *required)) required = nullptr;
    const bool is_global = guarantee_ == Guarantee::Cached || guarantee_ == Guarantee::Global;
    if (!misses(read, required) && is_global)
      required = key.known_to_proxy[read.proxy].before(read.invoked);
    if (!misses(read, required) && guarantee_ == Guarantee::Strict)
      required = key.visible.before(read.invoked);
    if (misses(read, required)) {
      report(AnomalyKind::Stale, read, required->value, required);
      return;
    }
    // check_order() judges what the connection has read itself.
    if (guarantee_ == Guarantee::Strict && !misses(read, connection.read[read.key]) &&
        misses(read, key.read_anywhere.before(read.invoked)))
      ++verdict_.early_on_standby;
  }

  void check_order(const Operation& read, ConnectionState& connection) {
    const Operation* earlier = connection.read[read.key];
    if (misses(read, earlier) && !is_exempt(read, *earlier)) {
      if (!is_early_on_standby(*earlier, read)) {
        report(AnomalyKind::NonMonotonic, read, earlier->value, earlier);
        return;
      }
      ++verdict_.early_on_standby;
    }
    const Operation* implied = keys_[read.key].acknowledged.before(connection.horizon);
    if (misses(read, implied) && !is_exempt(read, *implied))
      report(AnomalyKind::NonMonotonic, read, implied->value, connection.newest_read);
  }

  // A cached result may miss a write that did not pass through its proxy.
  bool is_exempt(const Operation& read, const Operation& evidence) {
    return guarantee_ == Guarantee::Cached && write_of(evidence)->operation->proxy != read.proxy;
  }

  bool is_early_on_standby(const Operation& earlier, const Operation& later) {
    const Operation& write = *write_of(earlier)->operation;
    const bool acknowledged = write.outcome == Outcome::Ok && write.completed < later.invoked;
    return !acknowledged && earlier.role != Role::Primary && later.role != Role::Standby;
  }

  void check_final_state(const KeyAndValue& id, const Write& write) {
    const auto [fewest, most] = std::minmax(write.rows[0], write.rows[1]);
    const Outcome outcome = write.operation != nullptr ? write.operation->outcome : Outcome::Failed;
    const auto add = [&](AnomalyKind kind) {
      verdict_.anomalies.push_back({kind, id.first, id.second, write.operation, write.reader});
    };
    if (most == 0) {
      if (outcome == Outcome::Ok || write.reader != nullptr) add(AnomalyKind::Lost);
    } else if (outcome == Outcome::Failed) {
      add(AnomalyKind::Phantom);
    } else if (most > 1) {
      add(AnomalyKind::Duplicated);
    } else if (fewest == 0) {
      add(AnomalyKind::Fractured);
    }
  }

  void report(AnomalyKind kind, const Operation& read, int value, const Operation* evidence) {
    verdict_.anomalies.push_back({kind, read.key, value, &read, evidence});
  }

  const History& history_;
  Guarantee guarantee_;
  std::map<KeyAndValue, Write> writes_;
  std::map<int, KeyTimelines> keys_;
  std::map<int, ConnectionState> connections_;
  Verdict verdict_;
};

} // namespace

Verdict judge(const History& history, Guarantee guarantee) {
  return Judge(history, guarantee).run();
}

std::string name_of(AnomalyKind kind) {
  switch (kind) {
  case AnomalyKind::Stale: return "stale";
  case AnomalyKind::NonMonotonic: return "non-monotonic";
  case AnomalyKind::Fractured: return "fractured";
  case AnomalyKind::Lost: return "lost";
  case AnomalyKind::Duplicated: return "duplicated";
  case AnomalyKind::Phantom: return "phantom";
  }
  return "";
}

} // namespace weir::test::history
