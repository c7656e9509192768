#include "test/support/session_model.h"

#include <fmt/format.h>
#include <fnmatch.h>

namespace weir::test::model {
namespace {

bool matches(const std::string& pattern, const std::string& text) {
  return ::fnmatch(pattern.c_str(), text.c_str(), 0) == 0;
}

bool returns_rows(const Statement& statement) {
  const Sql kind = statement.kind;
  return kind == Sql::Read || kind == Sql::Sleep || kind == Sql::DivisionByZero;
}

bool begins_or_ends(const Statement& statement) {
  const Sql kind = statement.kind;
  return kind == Sql::Begin || kind == Sql::Commit || kind == Sql::Rollback;
}

// current_setting() keeps a read on the primary, but a time zone can be observed on a standby.
std::string setting_expression(const std::string& parameter) {
  if (parameter == "TimeZone") return "to_char(to_timestamp(n), 'tz')";
  return "current_setting('" + parameter + "')";
}

} // namespace

std::string parameter_value(const std::string& parameter, const std::string& setting) {
  return parameter == "TimeZone" ? "<" + setting + ">0" : setting;
}

const char* const kSchemaSql =
    "DROP SCHEMA IF EXISTS model CASCADE; CREATE SCHEMA model;"
    "CREATE TABLE model.numbers AS SELECT generate_series(1, 3) AS n;"
    "CREATE TABLE model.writes (value text)"; // no key, so that a repeated write shows

std::string Statement::text(const std::string& value, const std::string& parameter) const {
  switch (kind) {
  case Sql::Read: // the third row is long enough to arrive in pieces
    return fmt::format("SELECT n, {}::text, {}, repeat('x', n / 3 * 30000) "
                       "FROM model.numbers WHERE n <= {} ORDER BY n",
                       value, argument == "1" ? "''" : setting_expression(parameter), argument);
  case Sql::Write: return fmt::format("INSERT INTO model.writes VALUES ({})", value);
  case Sql::Sleep: return "SELECT pg_sleep(0.01)";
  // Its lock conflicts with no other statement here, so there is no deadlock or recovery conflict.
  case Sql::Ddl: return "ALTER TABLE model.numbers SET (fillfactor = 90)";
  case Sql::Set:
    return fmt::format("SET {} = '{}'", parameter, parameter_value(parameter, argument));
  case Sql::SetLocal:
    return fmt::format("SET LOCAL {} = '{}'", parameter, parameter_value(parameter, argument));
  case Sql::SyntaxError: return "SELEC 1";
  case Sql::UnknownTable: return "SELECT n FROM model.missing";
  case Sql::DivisionByZero: return "SELECT 1 / (n - n) FROM model.numbers";
  case Sql::Begin: return "BEGIN";
  case Sql::Commit: return "COMMIT";
  case Sql::Rollback: return "ROLLBACK";
  case Sql::Savepoint: return "SAVEPOINT " + argument;
  case Sql::Release: return "RELEASE " + argument;
  case Sql::RollbackTo: return "ROLLBACK TO " + argument;
  case Sql::CopyIn: return "COPY model.writes FROM STDIN";
  case Sql::CopyOut: return "COPY (SELECT min(n) FROM model.numbers) TO STDOUT";
  }
  return {};
}

Session::Session(const std::string& setting, Writes& writes)
    : writes_(writes),
      login_setting_(setting), current_{"", setting, setting, {}}, saved_{current_} {}

std::optional<std::string> Session::check(const Message& reply, Faults faults) {
  if (reply.tag == 'S' && reply.body.starts_with(msg::cstring("application_name")))
    reported_ = &reply.body[reply.body.find('\0') + 1];
  if (reply.tag == 'S' || reply.tag == 'N') return std::nullopt;
  may_lack_server_ |= faults.cancel || faults.termination;
  if (pending_.empty()) return "no reply";

  const Request request = pending_.front();
  if (request.step == Step::Sync && reply.tag == 'Z') return check_ready(reply.body.at(0));
  const Replies replies = replies_to(request);
  if (!matches(replies.at(replies_seen_), outline({reply}))) {
    if (!is_fault(reply, faults)) return replies[replies_seen_];
    on_fault();
    return std::nullopt;
  }
  if (request.step == Step::Simple || (request.step == Step::Parse && request.name.empty())) {
    statements_.erase("");
    unnamed_in_doubt_ = false;
  }
  if (reply.tag == 'E') {
    on_error();
  } else if (++replies_seen_ == replies.size()) {
    replies_seen_ = 0;
    pending_.pop_front();
    complete(request);
  }
  return std::nullopt;
}

void Session::abandon() {
  if (pending_.empty()) return; // an open transaction must be rolled back
  writes_.in_doubt.insert(current_.writes.begin(), current_.writes.end());
  writes_.in_doubt.insert(portal_.value);
  for (const Request& request : pending_) writes_.in_doubt.insert(request.value);
}

Session::Replies Session::replies_to(const Request& request) const {
  const auto named = statements_.find(request.name);
  switch (request.step) {
  case Step::Simple: {
    Replies replies = replies_to_parse(request);
    if (replies.front() != "1") return replies;
    replies = replies_to_run(request.statement, request.value);
    if (returns_rows(request.statement)) replies.insert(replies.begin(), "T");
    return replies;
  }
  case Step::Parse: return replies_to_parse(request);
  case Step::Describe:
    if (named == statements_.end()) return {"E:26000"};
    if (!returns_rows(named->second)) return {"t", "n"};
    return status_ == 'E' ? Replies{"E:25P02"} : Replies{"t", "T"};
  case Step::Close: return {"3"};
  case Step::Bind:
    if (named == statements_.end()) return {"E:26000"};
    if (named->second.takes_value() == request.value.empty()) return {"E:08P01"};
    return {is_refused(named->second) ? "E:25P02" : "2"};
  case Step::DescribePortal: return {returns_rows(portal_.statement) ? "T" : "n"};
  case Step::Execute: return replies_to_run(portal_.statement, portal_.value);
  case Step::Sync: break;
  }
  return {fmt::format("Z:{}", status_)};
}

Session::Replies Session::replies_to_parse(const Request& request) const {
  if (request.statement.kind == Sql::SyntaxError) return {"E:42601"};
  if (is_refused(request.statement)) return {"E:25P02"};
  if (request.statement.kind == Sql::UnknownTable) return {"E:42P01"};
  if (!request.name.empty() && statements_.contains(request.name)) return {"E:42P05"};
  return {"1"};
}

Session::Replies Session::replies_to_run(const Statement& statement,
                                         const std::string& value) const {
  switch (statement.kind) {
  case Sql::Read: {
    Replies replies;
    const std::string setting = statement.argument == "1" ? "" : current_.setting;
    for (int n = 1; n <= std::stoi(statement.argument); ++n)
      replies.push_back(fmt::format("D:{}:{}:{}:*", n, value, setting));
    replies.push_back("C:SELECT " + statement.argument);
    return replies;
  }
  case Sql::Write: return {"C:INSERT 0 1"};
  case Sql::CopyIn: return {"G", "C:COPY 1"};
  case Sql::CopyOut: return {"H", "d", "c", "C:COPY 1"};
  case Sql::Sleep: return {"D:", "C:SELECT 1"};
  case Sql::Ddl: return {"C:ALTER TABLE"};
  case Sql::Set:
  case Sql::SetLocal: return {"C:SET"};
  case Sql::Begin: return {"C:BEGIN"};
  case Sql::Commit: return {status_ == 'E' ? "C:ROLLBACK" : "C:COMMIT"};
  case Sql::Rollback: return {"C:ROLLBACK"};
  case Sql::Savepoint: return {status_ == 'I' ? "E:25P01" : "C:SAVEPOINT"};
  case Sql::Release:
  case Sql::RollbackTo:
    if (status_ == 'I') return {"E:25P01"};
    if (find_savepoint(statement.argument) == 0) return {"E:3B001"};
    return {statement.kind == Sql::Release ? "C:RELEASE" : "C:ROLLBACK"};
  default: return {"E:22012"}; // the other errors come from parsing
  }
}

bool Session::is_refused(const Statement& statement) const {
  const Sql kind = statement.kind;
  return status_ == 'E' && kind != Sql::Commit && kind != Sql::Rollback && kind != Sql::RollbackTo;
}

bool Session::uses_refused_statement() const {
  for (const Request& request : pending_) {
    if (request.step == Step::Execute || request.step == Step::Sync) break;
    if (&request == &pending_.front()) continue;
    if (request.step == Step::Parse && is_refused(request.statement)) return true;
    const auto named = statements_.find(request.name);
    if (named != statements_.end() && is_refused(named->second)) return true;
  }
  return false;
}

bool Session::is_fault(const Message& reply, Faults faults) const {
  if (reply.tag != 'E' || reply.field('S') != "ERROR") return false;
  const std::string sqlstate = reply.field('C');
  const Request& request = pending_.front();
  if (sqlstate == "57014") return faults.cancel;
  // Without a server, a failed transaction takes only its own end, or a batch that starts with
  // ROLLBACK.
  if (sqlstate == "40001" && status_ == 'E' && may_lack_server_ &&
      reply.field('M').find("its server connection is gone") != std::string::npos)
    return true;
  if (sqlstate == "40001" || sqlstate == "57P01") return faults.termination;
  // A failed transaction may be reported instead of another error, or already for a Describe or
  // Close.
  if (sqlstate == "25P02" && status_ == 'E' &&
      (replies_to(request).front().starts_with("E:") || request.step == Step::Describe ||
       request.step == Step::Close))
    return true;
  // pgweir prepares a missing statement at the start of the batch. So a batch that fails anyway
  // before anything has run can get that error early.
  if (sqlstate == "25P02" && request.step == Step::Parse && uses_refused_statement()) return true;
  if (sqlstate == "25P02") return faults.termination && status_ == 'E';
  return sqlstate == "26000" && unnamed_in_doubt_ && request.name.empty() &&
         (request.step == Step::Bind || request.step == Step::Describe);
}

std::optional<std::string> Session::check_ready(char status) {
  if (std::exchange(status_in_doubt_, false) && status != 'T') {
    if (status == 'I') end_transaction(false);
    status_ = status;
  }
  if (status != status_) return fmt::format("Z:{}", status_);
  if (status == 'I') end_transaction(true);
  // The rollback of a transaction without a server is reported by the next connection.
  if (status != 'E' && !may_lack_server_ && !reported_.empty() &&
      !matches(current_.setting, reported_))
    return fmt::format("ParameterStatus {} (the last was {})", current_.setting, reported_);
  pending_.pop_front();
  portal_ = {};
  return std::nullopt;
}

std::size_t Session::find_savepoint(const std::string& name) const {
  std::size_t level = saved_.size() - 1;
  while (level > 0 && saved_[level].savepoint != name) --level;
  return level;
}

void Session::complete(const Request& request) {
  switch (request.step) {
  case Step::Simple: run(request.statement, request.value); break;
  case Step::Parse: statements_[request.name] = request.statement; break;
  case Step::Close: statements_.erase(request.name); break;
  case Step::Bind: portal_ = {Step::Bind, "", statements_.at(request.name), request.value}; break;
  case Step::Execute: run(portal_.statement, portal_.value); break;
  default: break;
  }
}

void Session::run(const Statement& statement, const std::string& value) {
  if (status_ == 'I' && returns_rows(statement)) may_lack_server_ = false;
  switch (statement.kind) {
  case Sql::CopyIn:
  case Sql::Write: current_.writes.push_back(value); break;
  case Sql::Set: current_.setting_after_commit = statement.argument; [[fallthrough]];
  case Sql::SetLocal: current_.setting = statement.argument; break;
  case Sql::Begin: status_ = 'T'; break;
  case Sql::Commit: end_transaction(status_ != 'E'); break;
  case Sql::Rollback: end_transaction(false); break;
  case Sql::Savepoint: saved_.emplace_back(current_).savepoint = statement.argument; break;
  case Sql::Release: saved_.resize(find_savepoint(statement.argument)); break;
  case Sql::RollbackTo:
    saved_.resize(find_savepoint(statement.argument) + 1);
    current_ = saved_.back();
    status_ = 'T';
    break;
  default: break;
  }
}

void Session::on_fault() {
  unnamed_in_doubt_ = true;
  status_in_doubt_ |= begins_or_ends(portal_.statement);
  for (auto request = pending_.begin(); request->step != Step::Sync; ++request) {
    const bool bound = request->step == Step::Bind && statements_.contains(request->name);
    status_in_doubt_ |= begins_or_ends(bound ? statements_.at(request->name) : request->statement);
  }
  on_error();
}

void Session::on_error() {
  replies_seen_ = 0;
  while (pending_.front().step != Step::Sync) pending_.pop_front();
  if (status_ == 'I') return end_transaction(false);
  status_ = 'E';
}

void Session::end_transaction(bool commit) {
  if (!commit) current_ = saved_.front();
  writes_.acknowledged.insert(current_.writes.begin(), current_.writes.end());
  current_.writes.clear();
  current_.setting = current_.setting_after_commit;
  saved_ = {current_};
  status_ = 'I';
}

} // namespace weir::test::model
