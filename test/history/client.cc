#include "test/history/client.h"

#include <cstdlib>
#include <sstream>

#include "test/support/lost_work.h"
#include "test/support/wait.h"

namespace weir::test::history {
namespace {

using namespace std::chrono_literals;

int number_in(const Answer& answer, std::size_t column) {
  return std::atoi(answer.rows.at(0).at(column).value_or("0").c_str());
}

Outcome outcome_of_write(const Answer& answer, const Connection& connection) {
  if (answer.ok()) return answer.tag == "ROLLBACK" ? Outcome::Failed : Outcome::Ok;
  const bool nothing_committed =
      answer.sqlstate == "40001" || answer.sqlstate == "25006" || loss_of(connection) == kNoEffect;
  return nothing_committed ? Outcome::Failed : Outcome::Unknown;
}

} // namespace

const Client::Protocol Client::kProtocols[4] = {
    {"simple", [](Session& s, const std::string& sql, const Row&) { return s.simple(sql); }},
    {"unnamed", [](Session& s, const std::string& sql, const Row& r) { return s.unnamed(sql, r); }},
    {"named", [](Session& s, const std::string& sql, const Row& r) { return s.named(sql, r); }},
    {"EXECUTE",
     [](Session& s, const std::string& sql, const Row& r) { return s.sql_execute(sql, r); }},
};

void Client::run() {
  while (!state_.stopping) {
    if (!connect()) {
      random_.pause(30ms);
      continue;
    }
    step_epoch_ = state_.epoch;
    step();
    if (session_ != nullptr) session_->roll_back();
    if (random_.one_in(150)) session_.reset();
    // Long enough for pgweir to suspend the idle session.
    if (job_ == Job::Reader && random_.one_in(300))
      wait_until([this] { return state_.stopping.load(); }, 1100ms + random_.below(1500) * 1ms);
  }
  session_.reset();
  signals_.reset();
}

std::unique_ptr<Session> Client::open(int proxy) {
  const auto& servers = proxy == kDirect ? state_.nodes : state_.proxies;
  const auto index = static_cast<std::size_t>(proxy == kDirect ? state_.primary.load() : proxy);
  return std::make_unique<Session>(servers[index], ++state_.connections, proxy);
}

bool Client::connect() {
  if (session_ != nullptr && session_->ok() && (signals_ == nullptr || signals_->ok())) {
    const bool replaced = state_.epoch != connected_epoch_ && state_.epoch % 2 == 0;
    if (session_->proxy() != kDirect || !replaced) return true;
  }
  const bool waits_for_signals = job_ == Job::Listener || job_ == Job::Locker;
  const int proxies = static_cast<int>(state_.proxies.size());
  const bool may_be_direct = !waits_for_signals && job_ != Job::Hammer;
  const int turn = (number_ + connects_++) % (may_be_direct ? proxies + 1 : proxies);
  const int proxy = turn == proxies ? kDirect : turn;
  connected_epoch_ = state_.epoch;
  session_ = open(proxy);
  signals_ = waits_for_signals ? open(proxy) : nullptr;
  if (job_ == Job::Listener && signals_->ok() && !succeeded(signals_->simple("LISTEN history")))
    session_.reset();
  return session_ != nullptr && session_->ok();
}

void Client::step() {
  switch (job_) {
  case Job::Listener: read_after_notification(); return;
  case Job::Locker: read_after_lock(); return;
  case Job::Hammer:
    read_token(key_to_read());
    // In bursts, so that the history of a long run fits in memory.
    if (state_.now() % 400'000 > 100'000) random_.pause(2 * state_.pause);
    return;
  case Job::Reader:
    read_by_any_path(key_to_read());
    random_.pause(state_.pause);
    return;
  case Job::Writer:
    write_by_any_path();
    if (session_ == nullptr) return;
    session_->roll_back();
    if (random_.one_in(2)) read_by_any_path(random_.one_in(4) ? key_to_read() : number_);
    random_.pause(4 * state_.pause);
    while (state_.writes_in_bursts && state_.now() % 1'000'000 > 500'000)
      random_.pause(state_.pause);
    return;
  }
}

int Client::key_to_read() {
  const int any = random_.below(kKeys);
  return random_.one_in(2) ? any : state_.last_written_key.load();
}

// --- reads

std::string Client::node_hint() {
  return fmt::format("/*pgweir: node={}*/ ", random_.below(static_cast<int>(state_.nodes.size())));
}

// Makes a transaction or pipeline change its node between statements.
std::string Client::hint_at_times() {
  return random_.one_in(4) ? node_hint() : "";
}

void Client::read_by_any_path(int key) {
  const Statement& statement = random_.pick(kReads);
  switch (random_.below(16)) {
  case 0: read(key, "standby hint", "/*pgweir: standby*/ "); break;
  case 1: read(key, "node hint", node_hint()); break;
  case 2: read(key, kPrimaryHintPath, "/*pgweir: primary*/ "); break;
  case 3: read_in_transaction(key, "READ COMMITTED", "BEGIN"); break;
  case 4: read_in_transaction(key, "READ ONLY", "BEGIN READ ONLY"); break;
  case 5: read_snapshot(key); break;
  case 6: read_cursor(key); break;
  case 7: read_pipeline(key); break;
  case 8: {
    const Operation read = start(Action::Read, key, "COPY", statement.name);
    finish_read(read, session_->copy_out(statement.sql(key)));
    break;
  }
  case 9: {
    const Operation read = start(Action::Read, key, "query string", statement.name);
    finish_read(read, session_->simple("SELECT 1; " + statement.sql(key)));
    break;
  }
  default: read(key, nullptr);
  }
}

// Without a PATH, the read is named after its protocol.
void Client::read(int key, const char* path, const std::string& hint) {
  const Statement& statement = random_.pick(kReads);
  // A hint inside PREPARE has no effect, so a read with a hint does not use the last protocol.
  const Protocol& protocol = kProtocols[random_.below(hint.empty() ? 4 : 3)];
  const Operation read =
      start(Action::Read, key, path != nullptr ? path : protocol.name, statement.name);
  finish_read(read, protocol.send(*session_, hint + statement.sql(key), {}));
}

// Each statement takes a new snapshot, so it must see what was committed since BEGIN.
void Client::read_in_transaction(int key, const char* path, const std::string& begin) {
  if (!execute(begin)) return;
  read(key, path, hint_at_times());
  random_.pause(state_.pause);
  read(key_to_read(), path, hint_at_times());
  execute("COMMIT");
}

void Client::read_snapshot(int key) {
  const Operation read = start(Action::Read, key, "REPEATABLE READ", "two tables");
  if (!execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")) return;
  Answer answer = session_->simple(kReads[0].sql(key));
  if (answer.ok()) {
    random_.pause(state_.pause);
    const Row first = answer.rows.at(0);
    answer = session_->simple(kReads[1].sql(key));
    if (answer.ok()) answer.rows.at(0).at(0) = first.at(0);
  }
  finish_read(read, answer);
  execute("COMMIT");
}

void Client::read_cursor(int key) {
  const Statement& statement = random_.pick(kReads);
  if (!execute("BEGIN READ ONLY")) return;
  if (random_.one_in(2)) read(key_to_read(), "READ ONLY");
  const Operation read = start(Action::Read, key, "cursor", statement.name);
  if (!execute("DECLARE c CURSOR FOR " + statement.sql(key))) return;
  finish_read(read, session_->simple("FETCH 1 FROM c"));
  execute("COMMIT");
}

void Client::read_pipeline(int key) {
  std::vector<Operation> reads;
  std::vector<std::string> statements;
  for (const int each : {key_to_read(), key, key_to_read()}) {
    const Statement& statement = random_.pick(kReads);
    reads.push_back(start(Action::Read, each, "pipeline", statement.name));
    statements.push_back(hint_at_times() + statement.sql(each));
  }
  const std::vector<Answer> answers = session_->pipeline(statements);
  for (std::size_t i = 0; i < reads.size(); ++i) finish_read(reads[i], answers[i]);
}

void Client::read_token(int key) {
  const std::string token = fmt::format("{}-{}", session_->id(), ++last_token_);
  const std::string seconds = random_.one_in(3000) ? "0.012" : "0.0";
  const Operation read = start(Action::Read, key, "token", "table");
  if (random_.one_in(2)) {
    session_->send(fmt::format(kTokenRead, key, "'" + token + "'", seconds));
  } else {
    session_->send(fmt::format(kTokenRead, key, "$1", "$2"), {token, seconds});
  }
  const bool cancels = random_.one_in(300);
  if (cancels) session_->cancel();
  if (random_.one_in(300)) random_.pause(20ms);
  if (random_.one_in(1000)) return session_.reset();
  const Answer answer = session_->last_result();
  if (cancels && answer.sqlstate == "57014") return;
  if (answer.ok() && answer.rows.at(0).at(3) != token) ++errors_[kForeignToken];
  finish_read(read, answer);
}

// A listening session reads on the primary, so the read uses the other connection.
void Client::read_after_notification() {
  std::istringstream payload(signals_->notification());
  int key = 0;
  int value = 0;
  if (!(payload >> key >> value)) return;
  record_signal(*signals_, key, value, "NOTIFY");
  read(key, "after NOTIFY");
}

void Client::read_after_lock() {
  random_.pause(state_.pause / 2);
  const int key = random_.below(kKeys);
  const int value = state_.locked_value.at(static_cast<std::size_t>(key)).exchange(0);
  if (value == 0) return;
  std::shared_lock no_switchover(state_.session_locks, std::defer_lock);
  if (random_.one_in(2) || !no_switchover.try_lock()) {
    if (!succeeded(signals_->simple(fmt::format("SELECT pg_advisory_xact_lock({})", key)))) return;
    record_signal(*signals_, key, value, "lock");
    read(key, "after lock");
    return;
  }
  if (!execute(fmt::format("SELECT pg_advisory_lock({})", key))) return;
  record_signal(*session_, key, value, "lock");
  read(key, kHeldLockPath);
  const bool was_read = operations_.back().outcome == Outcome::Ok;
  // The signal binds this connection only while it holds the lock, unless it has read the value.
  if (!execute(fmt::format("SELECT pg_advisory_unlock({})", key)) || !was_read) session_.reset();
}

// --- writes

void Client::write_by_any_path() {
  const int key = number_;
  const int value = ++last_value_;
  Operation write = start(Action::Write, key, "");
  write.value = value;
  const auto send = [&](const char* path, const std::string& sql) {
    write.path = path;
    finish_write(write, session_->simple(sql));
  };
  const std::string notify = fmt::format("NOTIFY history, '{} {}'", key, value);
  const std::string lock = fmt::format("SELECT pg_advisory_xact_lock({})", key);
  switch (random_.below(15)) {
  case 0: write_in_transaction(write, "transaction", "", "COMMIT"); break;
  case 1: write_in_transaction(write, "read, then write", kReads[0].sql(key), "COMMIT"); break;
  case 2: write_in_transaction(write, "ROLLBACK", "", "ROLLBACK"); break;
  case 3: write_in_transaction(write, "NOTIFY", notify, "COMMIT"); break;
  case 4: write_in_transaction(write, "lock", lock, "COMMIT"); break;
  case 5: write_in_transaction(write, "lock", lock, "COMMIT; SELECT pg_sleep(0.02)"); break;
  case 6: send("procedure", fmt::format("CALL commit{}({})", key, value)); break;
  case 7: send("query string", fmt::format("SELECT write{}({}); {}", key, value, notify)); break;
  case 8: write_pipeline(write); break;
  case 9:
    write.path = "COPY";
    finish_write(write, session_->copy_in(fmt::format("inbox{}", key), fmt::format("{}\n", value)));
    break;
  case 10: write_and_leave(write); break;
  default: write_statement(write);
  }
}

void Client::write_statement(Operation& write) {
  const Statement& statement = random_.pick(kWrites);
  const Protocol& protocol = random_.pick(kProtocols);
  write.path = protocol.name;
  write.statement = statement.name;
  const std::string value = std::to_string(write.value);
  const bool has_parameters = &protocol != &kProtocols[0];
  const std::string sql = statement.sql(write.key, has_parameters ? "$1::int" : value);
  finish_write(write, protocol.send(*session_, sql, {value}));
}

void Client::write_in_transaction(Operation& write, const char* path, const std::string& before,
                                  const std::string& end) {
  write.path = path;
  bool open = execute("BEGIN") && (before.empty() || execute(before));
  if (open && std::string_view(path) == "lock")
    state_.locked_value.at(static_cast<std::size_t>(write.key)) = write.value;
  open = open && execute(fmt::format("INSERT INTO first{} VALUES ({})", write.key, write.value));
  random_.pause(state_.pause);
  open = open && execute(fmt::format("INSERT INTO second{}_{} VALUES ({})", write.key,
                                     write.value % 2, write.value));
  if (open) {
    finish_write(write, session_->simple(end));
    return;
  }
  write.outcome = Outcome::Failed; // COMMIT was never sent
  write.completed = state_.now();
  operations_.push_back(write);
}

// The server commits after the client has disconnected.
void Client::write_and_leave(Operation& write) {
  write.path = "disconnect";
  write.outcome = Outcome::Failed;
  if (execute("BEGIN") && execute(kWrites[0].sql(write.key, std::to_string(write.value)))) {
    session_->send("SELECT pg_sleep(0.01); COMMIT");
    write.outcome = Outcome::Unknown;
  }
  session_.reset();
  write.completed = state_.now();
  operations_.push_back(write);
}

// The read is sent before the write is acknowledged, and must still see it.
void Client::write_pipeline(Operation& write) {
  const Statement& writing = random_.pick(kWrites);
  const Statement& reading = random_.pick(kReads);
  write.path = "pipeline";
  write.statement = writing.name;
  const Operation read = start(Action::Read, write.key, "pipeline after write", reading.name);
  const std::vector<Answer> answers = session_->pipeline(
      {writing.sql(write.key, std::to_string(write.value)), reading.sql(write.key)});
  finish_write(write, answers[0]);
  finish_read(read, answers[1]);
}

// --- the record

Operation Client::start(Action action, int key, const char* path, const char* statement) {
  Operation operation;
  operation.action = action;
  operation.connection = session_->id();
  operation.proxy = session_->proxy();
  operation.key = key;
  operation.path = path;
  operation.statement = statement;
  operation.invoked = state_.now();
  return operation;
}

void Client::finish_read(Operation read, const Answer& answer) {
  read.completed = state_.now();
  const int primary = state_.primary;
  const bool roles_are_known = step_epoch_ % 2 == 0 && state_.epoch == step_epoch_;
  // A direct connection may lead to the old primary, for which nothing is guaranteed.
  const bool may_be_misdirected =
      read.proxy == kDirect && (!roles_are_known || connected_epoch_ != step_epoch_);
  if (!succeeded(answer) || may_be_misdirected) {
    read.outcome = Outcome::Failed;
  } else {
    read.value = number_in(answer, 0);
    read.second_value = number_in(answer, 1);
    read.node = static_cast<std::int8_t>(number_in(answer, 2));
    if (roles_are_known) read.role = read.node == primary ? Role::Primary : Role::Standby;
    if (read.proxy != kDirect) ++state_.proxied_reads;
  }
  operations_.push_back(read);
}

void Client::finish_write(Operation write, const Answer& answer) {
  write.completed = state_.now();
  write.outcome = outcome_of_write(answer, session_->connection());
  if (succeeded(answer)) state_.last_written_key = write.key;
  operations_.push_back(write);
}

void Client::record_signal(const Session& session, int key, int value, const char* path) {
  Operation signal = start(Action::Signal, key, path);
  signal.connection = session.id();
  signal.value = value;
  // Strictly before the read that follows, even within one microsecond.
  signal.completed = signal.invoked;
  while (state_.now() == signal.completed) std::this_thread::yield();
  operations_.push_back(signal);
}

bool Client::succeeded(const Answer& answer) {
  if (answer.ok()) return true;
  // doc/reference/limitations.md: a statement from SQL PREPARE can be lost with the primary.
  const bool outlived_primary = state_.epoch != connected_epoch_ || connected_epoch_ % 2 == 1;
  if (answer.sqlstate == "26000" && outlived_primary) {
    ++errors_[kStatementLost];
  } else {
    ++errors_[answer.sqlstate.empty() ? "08006 connection lost"
                                      : answer.sqlstate + " " + answer.message];
  }
  return false;
}

} // namespace weir::test::history
