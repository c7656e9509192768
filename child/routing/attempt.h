// Where the current batch goes, and what has been tried for it. Each batch starts with a new one.
#pragma once

#include "child/protocol/retry.h"
#include "common/base/clock.h"
#include "common/shmem/wal_positions.h"
#include "lb/eligible.h"
#include "lb/route.h"

namespace weir::child {

class Attempt {
public:
  // `dry_run_node`: where the batch would go without routing_dry_run.
  void set_target(const lb::Target& target, std::optional<int> dry_run_node = {}) {
    target_ = target;
    dry_run_node_ = dry_run_node;
  }
  const lb::Target& target() const { return target_; }
  std::optional<int> dry_run_node() const { return dry_run_node_; }
  bool is_read() const {
    return target_.scope == lb::Scope::AnyReadable || target_.scope == lb::Scope::Node;
  }
  // Only the weights chose its node.
  bool is_balanced() const {
    return target_.scope == lb::Scope::AnyReadable && target_.reason == lb::Reason::PlainRead &&
           !primary_only_;
  }

  // -1 until a node is chosen.
  int node() const { return node_; }
  // It reads on a standby while the transaction is open on the primary.
  bool aside() const { return aside_; }
  void use(int node, bool aside = false) {
    node_ = node;
    aside_ = aside;
  }
  void choose_again() { node_ = -1; }
  void exclude(int node) {
    excluded_.set(static_cast<std::size_t>(node));
    choose_again();
  }
  const lb::NodeSet& excluded() const { return excluded_; }

  // The standbys that lack writes which the batch must see.
  void set_behind(const lb::NodeSet& nodes, const shmem::Visibility& wanted) {
    behind_ = nodes;
    if (node_ < 0) wanted_ = wanted;
  }
  // What it had to see when its node was chosen.
  const shmem::Visibility& wanted() const { return wanted_; }
  const lb::NodeSet& behind() const { return behind_; }

  // It needs a cursor, timestamp or snapshot of its standby, so it cannot be retried elsewhere.
  void set_tied(bool tied) { tied_ = tied; }
  bool tied() const { return tied_; }
  // The last write that a new snapshot must include. Only the first call counts, because no standby
  // could catch up with a target that moves while the batch waits.
  std::int64_t snapshot_write(std::int64_t last_write) {
    if (!snapshot_write_) snapshot_write_ = last_write;
    return *snapshot_write_;
  }

  // The reason to report instead of the target's.
  void override_reason(lb::Reason reason) { reason_ = reason; }
  std::optional<lb::Reason> overriding_reason() const { return reason_; }
  void require_primary(lb::Reason reason) {
    primary_only_ = true;
    reason_ = reason;
  }
  bool primary_only() const { return primary_only_; }

  // False when there have been too many.
  bool count_failure() { return ++failures_ <= kMaxRetries; }
  int failures() const { return failures_; }
  // The batch was sent before, so its side effects are already recorded.
  void resend(bool reprepared) {
    resent_ = true;
    reprepared_ |= reprepared;
    deadline_ = {};
  }
  // The last standby that canceled it because of a conflict with recovery, or -1.
  void set_conflict_node(int node) { conflict_node_ = node; }
  int conflict_node() const { return conflict_node_; }
  bool resent() const { return resent_; }
  bool reprepared() const { return reprepared_; }

  // The end of all waiting, counted from the first call. A limit of 0 means none.
  Monotonic deadline(Monotonic now, std::chrono::seconds limit) {
    if (deadline_ == Monotonic{})
      deadline_ = now + (limit.count() > 0 ? limit : std::chrono::days(365));
    return deadline_;
  }

private:
  lb::NodeSet excluded_;
  lb::NodeSet behind_;
  shmem::Visibility wanted_;
  Monotonic deadline_{};
  lb::Target target_;
  std::optional<int> dry_run_node_;
  std::optional<std::int64_t> snapshot_write_;
  int node_ = -1;
  int conflict_node_ = -1;
  int failures_ = 0;
  std::optional<lb::Reason> reason_;
  bool primary_only_ = false;
  bool aside_ = false;
  bool tied_ = false;
  bool resent_ = false;
  bool reprepared_ = false;
};

} // namespace weir::child
