// What code of the user's has left on the primary's connection, where no text tells it: see
// client_session.h. Before the connection is another's the server is asked for what is there
// (session_findings.h); what can be replayed is recorded, and the rest keeps the connection for as
// long as it is there. Code that can change nothing of the kind (code_traces.h) needs no question.
#include <algorithm>

#include "child/backend/internal_query.h"
#include "child/routing/catalog_lookup.h"
#include "child/routing/code_words.h"
#include "child/routing/executed_text.h"
#include "child/routing/reached_code.h"
#include "child/session/client_session.h"
#include "child/state/session_findings.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/wire/frontend.h"
#include "lb/builtin.h"

namespace weir::child {
namespace {

using parser::Statement;
using parser::StatementKind;

constexpr std::size_t kMaxWords = 1000;

bool may_run_code(const Resolution& resolution) {
  return resolution.effects.opaque_state || !resolution.effects.unverified.empty();
}

bool writes_settings(const Statement& statement) {
  return std::any_of(statement.written_relations.begin(), statement.written_relations.end(),
                     [](const parser::Name& name) { return name.name == "pg_settings"; });
}

bool may_be_users_function(const lb::Unverified& use) {
  static constexpr std::string_view kBuiltin[] = {"currval",    "lastval", "nextval",
                                                  "set_config", "setval",  "txid_current"};
  if (std::ranges::find(kBuiltin, use.name.name) != std::end(kBuiltin)) return false;
  return use.use == lb::NameUse::Function && !use.name.name.starts_with("pg_") &&
         lb::builtin_function(use.name.name) != lb::BuiltinFunction::Harmless;
}

// Words of what a client gives to its code stand behind a quotation mark: they are names if
// something runs what it is given.
constexpr char kGiven = '\'';

std::string joined(const std::set<std::string>& words) {
  std::string text;
  for (const std::string& word : words) {
    if (word.front() != kGiven) (text += text.empty() ? "" : " ") += word;
  }
  return text;
}

void add_given_words(std::string_view text, std::set<std::string>& out) {
  if (out.size() > 2 * kMaxWords) return; // too many to be looked up: see note_code_of()
  std::set<std::string> words;
  add_words(text, words);
  for (const std::string& word : words) out.insert(kGiven + word);
}

// False if there are none.
bool take_given_words(std::set<std::string>& words) {
  std::set<std::string> given;
  for (auto it = words.begin(); it != words.end();) {
    if (it->front() != kGiven) {
      ++it;
      continue;
    }
    given.insert(it->substr(1));
    it = words.erase(it);
  }
  const std::size_t before = words.size();
  words.merge(given);
  return words.size() > before;
}

} // namespace

// TEXT is empty if it was too long to be kept: then the names that FACTS tell must do.
void ClientSession::note_code_of(std::string_view text, const parser::StatementFacts& facts) {
  if (doubt_ == nullptr) doubt_ = std::make_unique<Doubt>();
  doubt_->reached.reset();
  // What the facts do not tell of a query, its code does; of anything else each word counts.
  const bool told = std::all_of(facts.statements.begin(), facts.statements.end(), names_tell_all);
  add_traces(text, told ? doubt_->given : doubt_->traces);
  add_given_words(text, doubt_->words);
  // The $1 of a text that DO runs is made up by its USING.
  const bool block =
      std::any_of(facts.statements.begin(), facts.statements.end(),
                  [](const Statement& statement) { return statement.kind == StatementKind::Do; });
  if (block && doubt_->traces.bound_names) doubt_->traces.unclear_names = true;
  doubt_->given.composed = doubt_->given.composed || !gives_constants_only(text);
  for (const Statement& statement : facts.statements) {
    if (writes_settings(statement)) doubt_->traces.quiet = false;
    if (text.empty() && (!tells_names(statement) || statement.opaque_effects))
      doubt_->traces.unclear_names = true;
    if (!tells_names(statement)) {
      add_words(text, doubt_->words);
      if (statement.kind == StatementKind::Ddl) doubt_->words.insert("pg_event_trigger");
      continue;
    }
    add_code_words(statement, doubt_->words);
  }
  const auto names = std::count_if(doubt_->words.begin(), doubt_->words.end(),
                                   [](const std::string& word) { return word.front() != kGiven; });
  if (static_cast<std::size_t>(names) > kMaxWords) doubt_->traces.unclear_names = true;
  if (doubt_->words.size() > 2 * kMaxWords) doubt_->given.bound_names = true;
}

// The batch is on its way: what of it may run code of which the effects are not known.
void ClientSession::note_code(Bytes bytes) {
  if (endless_ != admin::Pin::None || identity_.is_replication()) return;
  const bool any = batch_.calls_unknown() ||
                   std::any_of(resolutions_.begin(), resolutions_.end(),
                               [](const Resolution* one) { return may_run_code(*one); }) ||
                   (!executed_.empty() && routing_.opaque_state);
  if (!any) return;
  if (doubt_ == nullptr) doubt_ = std::make_unique<Doubt>();
  if (batch_.calls_unknown()) doubt_->traces.unclear_names = true;
  const PreparedStatement* last = nullptr;
  for (const BatchItem& item : batch_.items) {
    const FactsPtr& facts = item.statement != nullptr ? item.statement->facts : item.facts;
    if (facts == nullptr || (last != nullptr && item.statement.get() == last)) continue;
    // it is still being looked at
    if (long_text_ != nullptr && &item == &batch_.items.back()) continue;
    const auto is_its = [&](const Resolution* one) {
      return one->facts == facts && may_run_code(*one);
    };
    const bool whole = item.offset + item.size <= bytes.size();
    const std::string_view query = item.what == Sent::Query && whole
                                       ? as_text(bytes.subspan(item.offset + 5, item.size - 6))
                                       : std::string_view();
    if (std::any_of(resolutions_.begin(), resolutions_.end(), is_its))
      note_code_of(item.statement != nullptr ? item.statement->text() : query, facts->facts);
    if (doubt_->traces.bound_names) add_dotted_names(query, doubt_->traces.parameters);
    last = item.statement.get();
  }
  for (const Executed& executed : executed_) {
    const auto& statements = executed.by->facts->facts.statements;
    const PreparedPtr prepared = names_.find(statements.front().identifier);
    if (prepared == nullptr || !may_run_code(*executed.prepared)) continue;
    const parser::StatementFacts& facts = executed.prepared->facts->facts;
    doubt_->given.composed = true; // by EXECUTE's own arguments
    note_code_of(prepared->by_sql ? std::string_view(facts.statements.front().argument)
                                  : prepared->text(),
                 facts);
    for (const BatchItem& item : batch_.items) {
      if (item.what != Sent::Query || item.offset + item.size > bytes.size()) continue;
      const std::string_view query = as_text(bytes.subspan(item.offset + 5, item.size - 6));
      add_dotted_names(query, doubt_->traces.parameters);
      add_given_words(query, doubt_->words);
      if (doubt_->traces.bound_names && !gives_constants_only(query))
        doubt_->traces.unclear_names = true;
    }
  }
  for (const BatchItem& item : batch_.items) {
    if (item.what != Sent::Bind) continue;
    if (item.offset + item.size > bytes.size()) {
      doubt_->given.unclear_names = true;
      doubt_->traces.unclear_names = doubt_->traces.unclear_names || doubt_->traces.bound_names;
      continue;
    }
    const auto bind = wire::parse_bind(bytes.subspan(item.offset + 5, item.size - 5));
    if (!bind) continue;
    wire::any_value(*bind, [this](std::string_view value) {
      if (doubt_->traces.bound_names) add_dotted_names(value, doubt_->traces.parameters);
      add_traces(value, doubt_->given);
      add_given_words(value, doubt_->words);
      return false;
    });
  }
}

// What is still in doubt may have left on the connection what no reset takes back: it is nobody
// else's then. (Of a name that is being looked up only a function of the user's is feared so:
// others would cost a connection each time that somebody leaves quickly.)
void ClientSession::forget_doubt() {
  const bool feared = routing_.opaque_state || has_called_unknown();
  if (doubt_ != nullptr && feared) {
    const std::string words = joined(doubt_->words);
    const CodeTraces* reached =
        doubt_->reached ? &*doubt_->reached
                        : services_.reached_code.find(identity_.key.database, words,
                                                      services_.resolver.catalog().epoch());
    // With pooling by session nothing is asked at the end, and most code leaves nothing: but for a
    // new function DISCARD ALL has to do.
    const bool unknown =
        reached == nullptr && (pool_mode_ != PoolMode::Session || has_called_unknown());
    const bool behind =
        !words.empty() &&
        (unknown || (reached != nullptr &&
                     (reached->unseen || (reached->runs_texts && doubt_->given.unseen))));
    const bool unseen =
        behind || doubt_->traces.unseen || (doubt_->traces.runs_texts && doubt_->given.unseen);
    for (const auto& backend : set_)
      backend->tainted = backend->tainted || (unseen && primary_backend(*backend));
  }
  doubt_.reset();
  stirred_ = false;
  endless_ = admin::Pin::None;
}

bool ClientSession::has_called_unknown() const {
  return std::ranges::any_of(unverified_, may_be_users_function) ||
         std::ranges::any_of(unverified_now_, may_be_users_function);
}

void ClientSession::note_committed_state() {
  committed_unknown_ = routing_.opaque_state || routing_.may_have_temp || has_called_unknown();
}

// The primary's connection is lost, perhaps WITH_TRANSACTION: the client gets an error for that,
// and does not count on what its triggers and functions have done. Of any other code it must be
// known that it has left nothing.
void ClientSession::judge_lost_state(bool with_transaction) {
  if (with_transaction && !committed_unknown_ && commit_xid_ == 0) {
    routing_.opaque_state = routing_.may_have_temp = false;
    unverified_.clear();
    unverified_now_.clear();
    forget_doubt();
  }
  verify_writes();
  routing_.opaque_state = routing_.opaque_state || has_called_unknown();
  lost_unverified_ = !unverified_.empty();
}

// What the catalogue does not know (a temporary table that code has made, say), or cannot be asked
// for, the connection itself is asked.
void ClientSession::judge_unverified() {
  if (unverified_.empty()) return;
  verify_writes(); // an answer may have come since, and most are harmless
  const Resolver& resolver = services_.resolver;
  const auto known = std::erase_if(unverified_, [&](const lb::Unverified& use) {
    std::vector<lb::Missing> missing;
    const lb::Verified verdict = lb::verify(
        use, resolver.input(context_), services_.runtime.policy(), resolver.catalog(), &missing);
    return verdict.effect == lb::Verification::Unknown &&
           (missing.empty() ||
            !services_.catalog_lookup.will_answer(identity_.key.database, missing));
  });
  if (known == 0) return;
  routing_.opaque_state = drew_in_doubt_ = true;
  verify_writes();
}

// What the code that has run may have done, as far as its text tells. Nothing: PRIMARY is being
// asked for that text.
std::optional<CodeTraces> ClientSession::traces_in_doubt(Backend& primary) {
  if (doubt_ == nullptr) { // it is not known what has run
    CodeTraces unknown;
    unknown.unclear_names = true;
    return unknown;
  }
  while (true) {
    CodeTraces traces = doubt_->traces;
    traces.bound_names = false;
    if (const std::string words = joined(doubt_->words); !words.empty()) {
      if (!doubt_->reached) {
        const CodeTraces* known = services_.reached_code.find(identity_.key.database, words,
                                                              services_.resolver.catalog().epoch());
        if (known == nullptr) {
          ask_what_is_reached(primary, words);
          return std::nullopt;
        }
        doubt_->reached = *known;
      }
      add_all(*doubt_->reached, traces);
    }
    const bool more = (traces.any_relation && doubt_->words.emplace(kAnyRelation).second) ||
                      // Data that only looks like code is not run as it is: a constant that code
                      // runs is read with it.
                      (traces.runs_texts && (traces.runs_given || doubt_->traces.runs_texts) &&
                       take_given_words(doubt_->words));
    if (more) {
      doubt_->reached.reset();
      continue;
    }
    if (!traces.runs_texts) return traces;
    const bool runs_given = traces.runs_given;
    // What stands for $1 in it is the code's to say.
    const bool unclear = traces.unclear_names || doubt_->given.bound_names ||
                         (runs_given && (doubt_->given.composed || doubt_->given.runs_given ||
                                         doubt_->given.unclear_names));
    add_all(doubt_->given, traces);
    traces.unclear_names = unclear;
    return traces;
  }
}

// With pooling by session nobody else gets the connection, and nothing has to be found out there.
// But a session whose code can have changed nothing of it may read on standbys, and outlive its
// connection.
void ClientSession::settle_quiet_code() {
  if (doubt_ == nullptr || !routing_.opaque_state || endless_ != admin::Pin::None ||
      state_ != ClientState::Idle || status_ != 'I' || held_ != HeldBlock::None)
    return;
  if (internal_ != nullptr || acquiring_ || cancel_ != nullptr || !tracker_.idle() ||
      tracker_.unsynced() || tracker_.skipping())
    return;
  if (server_left_ > 0 || stream_left_ > 0 || batch_.retained || input_ended_ ||
      !unverified_.empty() || !unverified_now_.empty())
    return;
  const auto primary = std::find_if(
      set_.begin(), set_.end(), [this](const auto& backend) { return primary_backend(*backend); });
  if (primary == set_.end() || !(*primary)->alive() || (*primary)->status != 'I' ||
      is_abandoned(**primary))
    return;
  const std::optional<CodeTraces> traces = traces_in_doubt(**primary);
  if (!traces) return;
  // a text that nobody could look at
  const bool hides = routing_.may_have_temp && !routing_.temp_names_known;
  if (!traces->quiet || traces->unseen || traces->unclear_names || hides) {
    endless_ = admin::Pin::Code;
    return;
  }
  routing_.opaque_state = false;
  forget_doubt();
  settle_isolation();
  refresh_routing();
}

bool ClientSession::asks_what_is_left() {
  if (internal_ != nullptr || input_ended_) return false;
  judge_unverified();
  if (!unverified_.empty() || !unverified_now_.empty()) return false;
  if (!stirred_ && !routing_.opaque_state) {
    doubt_.reset(); // all of it was harmless
    return false;
  }
  const bool pinned = routing_.may_have_temp || hold_cursor_ || routing_.listening ||
                      session_locks_ || names_in_doubt_;
  if (!pinned && !routing_.opaque_state) {
    forget_doubt();
    return false;
  }
  const auto primary = std::find_if(
      set_.begin(), set_.end(), [this](const auto& backend) { return primary_backend(*backend); });
  if (endless_ != admin::Pin::None || primary == set_.end() || !(*primary)->alive() ||
      (*primary)->status != 'I')
    return false;
  CodeTraces traces;
  if (routing_.opaque_state) {
    const std::optional<CodeTraces> found = traces_in_doubt(**primary);
    if (!found) return true;
    traces = *found;
    if (traces.unseen) (*primary)->tainted = true;
    if (traces.unseen || traces.unclear_names) {
      endless_ = traces.unseen ? admin::Pin::Unseen : admin::Pin::UnclearNames;
      return false;
    }
    if (traces.quiet) {
      routing_.opaque_state = false;
      if (!pinned || (!stirred_ && !traces.ends)) {
        forget_doubt();
        settle_isolation();
        return false;
      }
    }
  }
  std::vector<std::string> parameters = state_of_session_.known_parameters();
  parameters.insert(parameters.end(), traces.parameters.begin(), traces.parameters.end());
  ask_what_is_left(**primary, parameters, Limit::AsItIs);
  return true;
}

void ClientSession::ask_what_is_reached(Backend& backend, const std::string& words) {
  const std::uint64_t epoch = services_.resolver.catalog().epoch();
  backend.prepared.erase(std::string());
  start_internal(backend, ask_reached_code(words), 1,
                 [this, raw = &backend, words, epoch](InternalResult& result) {
                   if (result.lost) return on_backend_lost(*raw, *result.error), pump();
                   std::optional<CodeTraces> traces =
                       result.error ? std::nullopt : traces_of_reached(result.rows);
                   if (!traces) {
                     log::print(log::Level::Info, log_context(),
                                "node {} does not tell which code has run: {}", raw->node(),
                                result.error ? result.error->one_line() : "unexpected rows");
                     traces.emplace().unclear_names = true;
                   }
                   if (!result.error && services_.resolver.catalog().epoch() == epoch) {
                     if (doubt_ != nullptr && !traces->may_tell_statements())
                       services_.reached_code.learn_silent(identity_.key.database, doubt_->words);
                     services_.reached_code.learn(identity_.key.database, words, *traces);
                   }
                   if (doubt_ != nullptr) doubt_->reached = std::move(traces);
                   give_back();
                   pump();
                 });
}

void ClientSession::ask_what_is_left(Backend& backend, const std::vector<std::string>& parameters,
                                     Limit limit) {
  backend.prepared.erase(std::string()); // the Query ends it
  // A limit that is meant for the client's statements may end this one.
  start_internal(backend, ask_findings(parameters, identity_.key.user, limit), 1,
                 [this, raw = &backend, parameters, limit](InternalResult& result) {
                   if (result.lost) return on_backend_lost(*raw, *result.error), pump();
                   if (result.error && result.error->sqlstate == sqlstate::kQueryCanceled &&
                       limit == Limit::AsItIs)
                     return ask_what_is_left(*raw, parameters, Limit::Lifted);
                   const std::optional<Findings> findings =
                       result.error ? std::nullopt : parse_findings(result.rows);
                   stirred_ = false;
                   if (findings) {
                     take_findings(*raw, *findings);
                   } else {
                     if (routing_.opaque_state) endless_ = admin::Pin::Code;
                     log::print(log::Level::Info, log_context(),
                                "node {} does not tell what the session has there: {}", raw->node(),
                                result.error ? result.error->one_line() : "unexpected rows");
                   }
                   give_back();
                   pump();
                 });
}

void ClientSession::take_findings(Backend& backend, const Findings& findings) {
  // What a SECURITY DEFINER function has set with its owner's rights cannot be set again.
  const auto by_code = [this](const std::string& name) {
    return !state_of_session_.has_set(name) && !state_of_session_.literal(name);
  };
  if (routing_.opaque_state &&
      std::any_of(findings.privileged.begin(), findings.privileged.end(), by_code)) {
    endless_ = admin::Pin::Code;
    return;
  }
  backend.applied = state_of_session_.adopt(findings.parameters, reported("client_encoding"));
  // Code may have made others than those whose names are known.
  if (routing_.opaque_state || !findings.temp_objects) routing_.temp_names_known = false;
  routing_.may_have_temp = findings.temp_objects;
  routing_.opaque_state = names_in_doubt_ = false;
  routing_.listening = findings.listens;
  hold_cursor_ = routing_.open_cursor = findings.hold_cursors;
  session_locks_ = findings.session_locks;
  std::vector<std::string> gone;
  for (const auto& [name, statement] : names_.known()) {
    if (statement->by_sql &&
        std::find(findings.prepared.begin(), findings.prepared.end(), name) ==
            findings.prepared.end() &&
        backend.prepared.contains(name))
      gone.push_back(name);
  }
  for (const std::string& name : gone) {
    names_.forget(name);
    backend.prepared.erase(name);
  }
  for (const std::string& name : findings.prepared) {
    if (backend.prepared.contains(name)) continue;
    auto statement = std::make_shared<PreparedStatement>(); // whose text nobody has
    statement->name = name;
    statement->by_sql = true;
    statement->generation = ++generation_;
    backend.prepared.insert_or_assign(name, statement->generation);
    names_.define(std::move(statement));
  }
  forget_doubt();
  refresh_routing();
}

} // namespace weir::child
