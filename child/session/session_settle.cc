// What a statement or an exchange that is done has made of the session: see client_session.h.
#include <algorithm>
#include <utility>

#include "child/notify/shared_listening.h"
#include "child/routing/catalog_lookup.h"
#include "child/session/client_session.h"
#include "child/state/login_defaults.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

// What a text that could not be looked at turned out to be, by its tag.
const parser::Statement& discard_all() {
  static const parser::Statement statement = [] {
    parser::Statement all;
    all.kind = parser::StatementKind::Discard;
    all.all = true;
    return all;
  }();
  return statement;
}

// DISCARD ALL and DEALLOCATE ALL leave the one without a name.
void forget_named_statements(Backend& backend) {
  const auto unnamed = backend.prepared.find(std::string_view());
  const std::uint64_t generation = unnamed != backend.prepared.end() ? unnamed->second : 0;
  backend.forget_statements();
  if (generation != 0) backend.prepared.insert_or_assign(std::string(), generation);
}

bool takes_settings_back(const parser::Statement& statement) {
  const auto takes_back = [](const parser::SetChange& change) {
    return change.to_default || change.action != parser::SetAction::Value;
  };
  return (statement.kind == parser::StatementKind::Discard && statement.all) ||
         std::any_of(statement.sets.begin(), statement.sets.end(), takes_back);
}

} // namespace

void ClientSession::on_statement_done(Bytes message, char tag) {
  completed_any_ = true;
  std::string_view completion = as_text(message.subspan(5));
  completion = completion.substr(0, completion.find('\0'));
  if (tag == 'C') login_changed_ = std::max(login_changed_, login_change_of(completion));
  if (running_head_ >= running_.size()) return;
  Running& running = running_[running_head_];
  if (running.facts == nullptr) note_tag(completion);
  if (running.facts != nullptr) {
    const auto& statements = running.facts->facts.statements;
    const bool unknown =
        statements.size() == 1 && statements.front().kind == parser::StatementKind::Unknown;
    if (const parser::Statement* next = running.next.next(running.facts->facts);
        next != nullptr || unknown) {
      const parser::Statement& statement = !unknown                      ? *next
                                           : completion == "DISCARD ALL" ? discard_all()
                                                                         : statements.front();
      if (unknown) note_tag(completion);
      if (unknown && tag != 's' && lb::tag_may_change_catalog(completion)) catalog_changed_ = true;
      if (takes_snapshot(statement)) state_of_session_.on_query();
      // set_config() has run with the only row, also if its portal is suspended there; and not
      // again when that is asked for more.
      if (changes_state(statement) && (statement.sets.empty() || completion != "SELECT 0")) {
        state_of_session_.on_completed(statement, completion,
                                       statement.sets.empty() ? std::string_view()
                                                              : reported("client_encoding"));
        if (listening_ != nullptr) listening_->channels.on_completed(statement, completion);
        completed(statement, running.facts->facts);
        if (takes_settings_back(statement)) active_->was_reset = true;
        state_changed_ = true;
      }
    }
  }
  if (!running.query) ++running_head_;
}

// Behind the statement that has just completed there are others in what was sent: what they may
// leave counts already.
bool ClientSession::runs_more() const {
  if (running_head_ + 1 < running_.size()) return true;
  parser::StatementCursor next = running_[running_head_].next;
  return running_[running_head_].facts != nullptr &&
         next.next(running_[running_head_].facts->facts) != nullptr;
}

// Changes of the session that are not parameters: cursors, prepared statements, LISTEN.
void ClientSession::completed(const parser::Statement& statement,
                              const parser::StatementFacts& text) {
  using parser::StatementKind;
  switch (statement.kind) {
  case StatementKind::Discard:
    if (!statement.all) {
      if (statement.identifier == "sequences" && active_ != nullptr) active_->drawn_by = 0;
      if (statement.identifier == "sequences") {
        drawn_before_.reset();
        asks_sequences_ = false;
      }
      if (statement.identifier == "temp" && block_node_ < 0 && routing_.temp_names_known &&
          !runs_more())
        routing_.may_have_temp = false;
      break;
    }
    if (!runs_more()) forget_doubt();
    names_.forget_all();
    last_unnamed_.reset();
    if (active_ != nullptr) forget_named_statements(*active_);
    if (active_ != nullptr) active_->drawn_by = 0;
    asks_sequences_ = false;
    drawn_before_.reset();
    routing_.may_have_temp = routing_.open_cursor = routing_.listening = routing_.opaque_state =
        false;
    hold_cursor_ = session_locks_ = sql_prepared_ = names_in_doubt_ = false;
    endless_ = admin::Pin::None;
    unverified_.clear();
    unverified_now_.clear();
    routing_.unverified_writes.clear();
    if (info_ != nullptr) routing_.unusual_isolation = info_->unusual_isolation;
    if (info_ != nullptr) routing_.serializable_default = info_->serializable_default;
    // What runs behind it in its batch.
    for (std::size_t i = running_head_ + 1; i < running_.size(); ++i) {
      if (running_[i].facts != nullptr)
        note_effects(services_.resolver.resolve(running_[i].facts, context_));
    }
    break;
  case StatementKind::Deallocate:
    if (statement.all) {
      names_.forget_all();
      last_unnamed_.reset();
      sql_prepared_ = names_in_doubt_ = false;
      if (active_ != nullptr) forget_named_statements(*active_);
    } else {
      names_.forget(statement.identifier);
      if (active_ != nullptr) active_->prepared.erase(statement.identifier);
    }
    break;
  case StatementKind::Commit: note_committed_state(); break;
  case StatementKind::Prepare: note_prepared(statement, text); break;
  case StatementKind::CloseCursor:
    if (statement.all && status_ == 'I' && !runs_more())
      routing_.open_cursor = hold_cursor_ = false;
    break;
  case StatementKind::Listen: // also behind an UNLISTEN in the same string
    routing_.listening = routing_.listening || !listens_through(statement.identifier);
    break;
  case StatementKind::Unlisten:
    if (statement.all) routing_.listening = false;
    break;
  default: break;
  }
}

// For the rules of SET TRANSACTION.
bool ClientSession::takes_snapshot(const parser::Statement& statement) {
  using parser::StatementKind;
  switch (statement.kind) {
  case StatementKind::Select:
  case StatementKind::CopyOut:
  case StatementKind::Explain:
  case StatementKind::Execute: return true;
  default: return false;
  }
}

bool ClientSession::changes_state(const parser::Statement& statement) {
  using parser::StatementKind;
  switch (statement.kind) {
  case StatementKind::Select:
  case StatementKind::CopyOut:
  case StatementKind::Explain:
  case StatementKind::Execute:
  case StatementKind::Insert:
  case StatementKind::Update:
  case StatementKind::Delete: return !statement.sets.empty();
  default: return true;
  }
}

// Before the client knows that its statement is done: whoever logs in from then on gets what is
// new. What was rolled back costs a question for nothing.
void ClientSession::publish_login_change() {
  const LoginChange change = std::exchange(login_changed_, LoginChange::None);
  if (change == LoginChange::Defaults) services_.logins.invalidate();
  if (change >= LoginChange::Access) {
    services_.access.invalidate();
  } else if (change == LoginChange::Indirect || catalog_suspect_ || has_called_unknown()) {
    services_.access.invalidate_soon();
  }
}

// An exchange is done.
void ClientSession::settle(Backend& backend) {
  backend.status = ready_status_;
  if (discarding_ && healing_) return run_healed();
  if (discarding_) return retry_elsewhere(backend);
  if (batch_.aside) return settle_aside();
  // BEGIN has failed, and nothing behind it was run: to the client its transaction has failed.
  const bool unopened = std::exchange(opening_left_, 0) > 0;
  if (unopened) {
    ready_status_ = 'E';
    state_of_session_.begin_refused();
    std::string ready;
    wire::encode_ready_for_query(ready, ready_status_);
    stream_.write(ready);
  }
  StateVersion reached = state_of_session_.on_ready(ready_status_, failed_);
  // A text may set half of it: what the whole is by now the server has just told.
  if (state_changed_ && ready_status_ == 'I' && state_of_session_.has_set("datestyle")) {
    if (const auto told = backend.parameters.find("DateStyle"); told != backend.parameters.end())
      reached = state_of_session_.adopt({{"datestyle", told->second}});
  }
  backend.applied = unopened ? state_of_session_.block_version() : reached;
  status_ = ready_status_;
  const bool nothing_ran = failed_ && failed_early_ && tracker_.exchanges() == 0 && !completed_any_;
  if (nothing_ran) unverified_now_.clear();
  if (nothing_ran && failed_in_text_) drew_nothing(backend);
  if (tracker_.exchanges() == 0) completed_any_ = begins_behind_injected_ = false;
  if (ready_status_ == 'I') {
    note_committed_state();
    block_node_ = -1;
    unread_settings_ = false;
    routing_.block_on_standby = false;
    portals_.clear();
    if (nothing_ran) fears(before_);
    if (!hold_cursor_) routing_.open_cursor = false;
    if (std::exchange(catalog_changed_, false)) services_.resolver.catalog_changed();
    if (std::exchange(catalog_suspect_, false) && identity_.key.replication != "true")
      services_.catalog_lookup.suspect(identity_.database);
  } else if (block_node_ < 0) {
    block_node_ = backend.node();
    routing_.block_on_standby = !primary_backend(backend);
  }
  if (unopened) set_held(HeldBlock::Aborted);
  if (ready_status_ != 'I') {
    routing_.block_modes = state_of_session_.block_modes();
    routing_.chained_modes = state_of_session_.inherited_modes();
  }
  if (std::exchange(state_changed_, false) || (failed_ && ready_status_ == 'I')) refresh_routing();
  if (tracker_.exchanges() == 0) {
    // Each once: a name may be used a thousand times before it is looked up.
    for (lb::Unverified& use : unverified_now_) {
      if (std::find(unverified_.begin(), unverified_.end(), use) == unverified_.end())
        unverified_.push_back(std::move(use));
    }
    unverified_now_.clear();
    names_before_.reset();
    if (ready_status_ == 'I') settle_isolation();
  }
  finish_running();
  failed_ = false;
  excluded_.reset();
  retries_ = 0;
  if (ready_status_ == 'I') lost_block_ = Error{};
  query_ends();
  if (tracker_.idle()) {
    startup_in_doubt_ = names_under_way_ = false;
    active_at_ = services_.runtime.loop().now();
    traffic_.answered(active_at_, ready_status_ == 'I');
    set_state(ClientState::Idle);
    finish_retained();
  }
  if (!in_.empty() || input_ended_) schedule_pump();
  if (listening_ != nullptr) notify();
}

void ClientSession::finish_running() {
  // A Query leaves its entry at ReadyForQuery; an error leaves those of skipped messages.
  if (tracker_.idle()) {
    running_.clear();
    running_head_ = 0;
    return;
  }
  // The entries that still have to come are as many as there are executing messages outstanding.
  const std::size_t outstanding = tracker_.executing_count();
  if (running_.size() > outstanding) running_head_ = running_.size() - outstanding;
}

void ClientSession::finish_retained() {
  if (!batch_.retained) return;
  in_.erase(0, batch_.length);
  batch_.clear();
  if (in_.empty() && in_.capacity() > 4096) in_ = {};
}

} // namespace weir::child
