// All that makes one client's session different from a fresh one and can be replayed: parameters
// (SET, RESET, set_config, role and authorization) with the savepoint stack that undoes them, and
// the startup parameters that RESET returns to. Pure: the session tells what completed, and asks
// what a given backend still lacks.
//
// Rules: one mechanism, replay (no broadcast); a backend that lacks something catches up when it is
// next used; order of a replay is reset of authorization and role, RESET ALL, parameters,
// authorization, role.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "child/state/block_record.h"
#include "child/state/local_settings.h"
#include "child/state/state_image.h"
#include "parser/facts.h"
#include <memory>

namespace weir::child {

struct OverruledState;

// Grows with every change; a backend remembers up to which it has caught up. 0: a fresh (or freshly
// reset) backend.
using StateVersion = std::uint64_t;

class SessionState {
public:
  using Parameters = std::vector<std::pair<std::string, std::string>>;
  static std::optional<std::string_view> value_in(const Parameters& values, std::string_view name);

  // One parameter that the session has set, or reset.
  struct Entry {
    std::string parameter;
    std::string replay;
    std::string literal;
    bool has_literal = false;
    bool is_reset = false;
    StateVersion stamp = 0;
    bool operator==(const Entry&) const = default;
  };
  // All of it between two transactions.
  struct Saved {
    Parameters startup;
    std::vector<Entry> entries;
    bool in_packets = false;
    StateVersion version = 1;
    StateVersion startup_stamp = 1;
    StateVersion reset_stamp = 0;
    StateVersion discard_stamp = 0;
    bool operator==(const Saved&) const = default;
  };
  // Nothing is under way, except that has_only_begun() may be true.
  bool can_save() const {
    return (!block_.is_open() || has_only_begun()) && !base_ && !owes_startup() && !has_local_;
  }
  // None unless can_save().
  std::optional<Saved> saved() const;
  void restore_saved(Saved saved);

  // The startup parameters that are state (names in lower case).
  void set_startup_parameters(Parameters parameters);
  // From now on every connection of the session has them in its own startup packet: they need no
  // replay, and RESET finds them.
  void startup_is_in_packets() { in_packets_ = true; }
  const Parameters& startup_parameters() const { return startup_; }

  // A statement that takes a snapshot has run: in a block, some of what follows is refused from
  // then on.
  void on_query() {
    if (before_queries()) block_.add_query();
  }
  // One statement has completed successfully on the active backend; COMPLETION is the tag it got
  // ("ROLLBACK" for a COMMIT of an aborted block), ENCODING the client_encoding in which it was
  // sent.
  void on_completed(const parser::Statement& statement, std::string_view completion,
                    std::string_view encoding = {});
  // A BEGIN was not carried out, and yet the client has a block: a failed one. Nothing if it has
  // one already.
  void begin_refused();
  // The exchange has ended with this status; FAILED if an error was among its answers. Undoes what
  // the server undid. Returns the version that the active backend has now.
  StateVersion on_ready(char status, bool failed);

  // STATEMENT takes a parameter back to its startup value, or all of them: a server knows that
  // value only if it was in the startup packet of its own connection.
  bool takes_back_startup(const parser::Statement& statement) const;
  // The active backend has lost values of the startup packet, which RESET, DISCARD and SET LOCAL
  // ... TO DEFAULT should have returned to: they are to be set there again (restore_messages), and
  // then noted.
  bool owes_startup() const { return startup_again_ || !local_again_.empty(); }
  // All that the session has lost, and what it has lost until the end of its block.
  const Parameters& owed_startup() const;
  const Parameters& owed_local() const { return local_again_; }
  void startup_restored();
  // A block is open in which nothing has taken a snapshot yet.
  bool before_queries() const { return block_.before_queries(); }

  StateVersion version() const { return version_; }
  // ... and before the open block changed anything.
  StateVersion block_version() const { return block_version_; }
  // A rollback may change the session's settings.
  bool has_uncommitted() const { return base_.has_value(); }
  // SET LOCAL or its kin has succeeded in the transaction at hand.
  bool has_local() const { return has_local_; }
  // ... and may have changed what names mean.
  bool has_local_path() const { return locals_.affects_names(); }
  // Nothing to replay for a backend that has caught up to APPLIED.
  bool caught_up(StateVersion applied) const { return applied == version_; }
  // BEFORE_BLOCK: without what the open block has changed so far: it will be opened there by
  // block().
  Replay difference(StateVersion applied, bool before_block = false) const;

  // The state as a connection holds it that has caught up; BEFORE_BLOCK as above.
  StateImage image(bool before_block = false) const;

  // What brings a backend, whatever it has of the session, to all but the settings that are
  // OVERRULED: for one that does not take them.
  Replay without(const OverruledState& overruled, StateVersion applied, bool before_block) const;
  // The active backend is to run what overrules them, and does not have them. Those that are still
  // there after the transaction are to be set again, there too.
  void leave_out(const OverruledState& overruled);
  bool leaves_out() const { return !left_out_.empty() || startup_left_out_; }

  // What a server has told of a parameter that code may have changed without telling; no value: it
  // is the server's own.
  struct Found {
    std::string parameter;
    std::optional<std::string> value;
    bool operator==(const Found&) const = default;
  };
  // Between two transactions: FOUND, told in ENCODING, counts from now on. Returns the version of
  // the connection that has told it.
  StateVersion adopt(const std::vector<Found>& found, std::string_view encoding = {});

  // The value of a parameter that this session set with a literal, or in its startup packet.
  std::optional<std::string_view> literal(std::string_view parameter) const;
  // A setting as it is now, in the middle of a transaction too; no value: it is the login's own, or
  // is not known.
  struct Current {
    bool known = true;
    std::optional<std::string_view> value;
  };
  Current current(std::string_view parameter) const;
  // Nothing is set but application_name, so current() need not be called for other parameters.
  bool is_pristine() const {
    return entries_.empty() && locals_.empty() &&
           (startup_.empty() ||
            (startup_.size() == 1 && startup_[0].first == std::string_view("application_name")));
  }
  // The session has set it, and not back.
  bool has_set(std::string_view parameter) const {
    return find_set(entries_, parameter) != nullptr;
  }
  // The session's latest change is this SET statement.
  bool ends_with(std::string_view replay) const {
    return !entries_.empty() && entries_.back().replay == replay;
  }
  std::vector<std::string> known_parameters() const;

  // What rebuilds the open transaction block elsewhere: BEGIN, SETs and SAVEPOINTs that succeeded
  // in it, in order.
  const std::vector<std::string>& block() const { return block_.texts(); }
  // The open block has its BEGIN and nothing else.
  bool has_only_begun() const {
    return before_queries() && block().size() == 1 && block_is_repeatable() &&
           !block_has_failed() && !base_ && !has_local_ && !leaves_out();
  }
  bool block_has_failed() const { return block_.has_failed(); }
  bool block_is_repeatable() const { return block_.is_repeatable(); }
  const parser::TransactionModes& block_modes() const { return block_.modes(); }
  // Those of them that a block chained to this one has even if this one has failed.
  const parser::TransactionModes& inherited_modes() const { return block_.inherited_modes(); }
  bool has_savepoints() const { return !savepoints_.empty(); }
  bool has_savepoint(std::string_view name) const {
    return latest_savepoint(name) != savepoints_.rend();
  }
  // What the settings and the transaction count against max_client_state_size, in bytes.
  std::size_t memory() const;

private:
  struct Savepoint {
    std::string name;
    std::shared_ptr<const std::vector<Entry>> entries; // as they were
    StateVersion version = 0;                          // savepoints of one version share `entries`
    std::size_t memory = 0;                            // of this savepoint and all earlier ones
    std::size_t block_size = 0; // how many block texts there were, this savepoint's included
    parser::TransactionModes modes;
    std::size_t locals = 0; // how many of them there were
  };
  static const Entry* find(const std::vector<Entry>& entries, std::string_view parameter);
  // Null also if the parameter has been reset.
  static const Entry* find_set(const std::vector<Entry>& entries, std::string_view parameter);
  // The session has startup values that its servers do not know.
  bool replays_startup() const { return !startup_.empty() && !in_packets_; }
  std::optional<std::string_view> startup_value(std::string_view parameter) const {
    return in_packets_ ? std::nullopt : value_in(startup_, parameter);
  }
  std::vector<Savepoint>::const_reverse_iterator latest_savepoint(std::string_view name) const {
    return std::ranges::find(savepoints_.rbegin(), savepoints_.rend(), name, &Savepoint::name);
  }
  void apply(const parser::SetChange& change, std::string_view encoding);
  void apply_characteristics(const parser::TransactionModes& modes);
  void reset_everything(bool discard);
  void restore(std::vector<Entry> entries);
  void begin_block(const parser::TransactionModes& modes, bool inherited);
  void end_transaction(bool committed);
  void add_savepoint(const std::string& name);
  void note_set(const parser::SetChange& change);
  void require_left_out();
  void apply_local(const parser::SetChange& change);
  void begin_change(std::string_view parameter);

  Parameters startup_;
  std::vector<Entry> entries_;
  std::optional<std::vector<Entry>> base_; // committed entries, once an uncommitted change was made
  std::vector<Savepoint> savepoints_;
  LocalSettings locals_;
  BlockRecord block_;
  StateVersion block_version_ = 1;
  bool in_packets_ = false;
  bool has_local_ = false;
  StateVersion version_ = 1;
  StateVersion startup_stamp_ = 1; // backends behind this need the startup parameters (again)
  StateVersion reset_stamp_ = 0; // backends behind this, that ever had state, need RESET ALL first
  StateVersion discard_stamp_ = 0; // ... need DISCARD ALL first
  // RESET or DISCARD just ran: the active backend lost the startup parameters
  bool startup_again_ = false;
  Parameters local_again_; // SET LOCAL ... TO DEFAULT just ran: their startup values
  std::vector<Entry> left_out_;
  bool startup_left_out_ = false;
};

} // namespace weir::child
