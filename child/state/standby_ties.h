// What a READ ONLY transaction has on its standby and could not get back on another node: cursors
// and portals, the value of now(), and a REPEATABLE READ snapshot. Does no I/O.
//
// A batch's new ties count only after Transaction::confirm_ties(), because the batch may still be
// retried elsewhere.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace weir::child {

class StandbyTies {
public:
  bool any() const { return held_.any(); }
  // The standby whose transaction must stay open. -1 if there are no ties, or they are lost.
  int node() const { return any() ? node_ : -1; }
  bool has_cursor(std::string_view name) const {
    return std::ranges::find(held_.cursors, significant(name)) != held_.cursors.end();
  }
  bool has_time() const { return held_.time; }
  bool has_snapshot() const { return held_.snapshot; }
  // Further cursors belong on the primary.
  bool is_full() const { return held_.cursors.size() >= kMaxCursors; }
  // The transaction has moved and then changed a setting or taken a lock, so the standby's copy
  // may no longer start a read.
  bool is_outdated() const { return outdated_; }

  // Starts the record of a batch that is sent to `node`.
  void on_send(int node) {
    sent_.clear();
    sent_to_ = node;
  }
  void add_cursor(std::string_view name) { sent_.cursors.emplace_back(significant(name)); }
  void add_time() { sent_.time = true; }
  void add_snapshot() { sent_.snapshot = true; }
  void remove_cursor(std::string_view name) {
    for (Set* set : {&held_, &sent_}) std::erase(set->cursors, significant(name));
  }
  void remove_cursors() {
    for (Set* set : {&held_, &sent_}) set->cursors.clear();
  }
  void outdate() { outdated_ = true; }
  void drop_unconfirmed() { sent_.clear(); }

private:
  friend class Transaction; // these three change where it is open

  void confirm() {
    if (!sent_.any()) return;
    if (!any()) node_ = sent_to_;
    held_.cursors.insert(held_.cursors.end(), sent_.cursors.begin(), sent_.cursors.end());
    held_.time |= sent_.time;
    held_.snapshot |= sent_.snapshot;
    sent_.clear();
  }
  // The standby's transaction is gone. The ties stay known, so that their use can be refused.
  void lose() {
    sent_.clear();
    node_ = -1;
  }
  void clear() {
    held_.clear();
    outdated_ = false;
    lose();
  }

  static constexpr std::size_t kMaxCursors = 1000;
  static constexpr std::size_t kMaxNameBytes = 63; // PostgreSQL ignores the rest

  struct Set {
    std::vector<std::string> cursors; // portals have the same namespace
    bool time = false;
    bool snapshot = false;
    bool any() const { return time || snapshot || !cursors.empty(); }
    void clear() {
      cursors.clear();
      time = snapshot = false;
    }
  };

  static std::string_view significant(std::string_view name) {
    return name.substr(0, kMaxNameBytes);
  }

  Set held_;
  Set sent_;
  int node_ = -1;
  int sent_to_ = -1;
  bool outdated_ = false;
};

} // namespace weir::child
