// A client of a history run. It picks operations and access paths at random, and records them.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "test/history/run_state.h"
#include "test/history/session.h"
#include "test/history/statements.h"

namespace weir::test::history {

enum class Job {
  Writer,   // writes its key, and reads
  Reader,   // only reads
  Hammer,   // sends one short read after another, and cancels or neglects some of them
  Listener, // reads a key when another connection receives its notification
  Locker,   // reads a key when it gets the advisory lock that its writer held
};

// The reads of these paths must run on the primary.
inline constexpr const char* kPrimaryHintPath = "primary hint";
inline constexpr const char* kHeldLockPath = "held lock";

inline constexpr const char* kForeignToken = "the reply has another read's token";
inline constexpr const char* kStatementLost = "26000 after a change of primary";

class Client {
public:
  // A writer's NUMBER is its key. It also selects the first proxy.
  Client(RunState& state, Job job, int number, Random random)
      : state_(state), job_(job), number_(number), random_(random) {}

  // Runs until state.stopping is set.
  void run();

  const std::vector<Operation>& operations() const { return operations_; }
  // Counts by "SQLSTATE message".
  const std::map<std::string, int>& errors() const { return errors_; }

private:
  // Sends one statement with its parameters.
  struct Protocol {
    const char* name;
    Answer (*send)(Session&, const std::string&, const Row&);
  };
  static const Protocol kProtocols[4];

  bool connect();
  std::unique_ptr<Session> open(int proxy);
  void step();
  int key_to_read();

  std::string node_hint();
  std::string hint_at_times();
  void read_by_any_path(int key);
  void read(int key, const char* path, const std::string& hint = "");
  void read_in_transaction(int key, const char* path, const std::string& begin);
  void read_snapshot(int key);
  void read_cursor(int key);
  void read_pipeline(int key);
  void read_token(int key);
  void read_after_notification();
  void read_after_lock();

  void write_by_any_path();
  void write_statement(Operation& write);
  void write_in_transaction(Operation& write, const char* path, const std::string& before,
                            const std::string& end);
  void write_and_leave(Operation& write);
  void write_pipeline(Operation& write);

  Operation start(Action action, int key, const char* path, const char* statement = "");
  void finish_read(Operation read, const Answer& answer);
  void finish_write(Operation write, const Answer& answer);
  void record_signal(const Session& session, int key, int value, const char* path);
  bool succeeded(const Answer& answer); // counts the error otherwise
  bool execute(const std::string& sql) { return succeeded(session_->simple(sql)); }

  RunState& state_;
  Job job_;
  int number_;
  Random random_;
  std::unique_ptr<Session> session_;
  std::unique_ptr<Session> signals_; // a listener's or locker's second connection to the proxy
  int connects_ = 0;
  int connected_epoch_ = 0;
  int step_epoch_ = 0;
  int last_value_ = 0;
  int last_token_ = 0;
  std::vector<Operation> operations_;
  std::map<std::string, int> errors_;
};

} // namespace weir::test::history
