// Runs a dialogue again and again, with one fault at its first message, then at its second, and so
// on. The messages are those between a child and the servers, including pgweir's own queries and
// logins. Between two requests, each open server connection of the client counts as one too.
//
// After each run:
// - Every request has had exactly one ending, and only errors that the fault excuses.
// - Every acknowledged write exists once, and no failed one exists.
// - The session, or a new one if it was closed, reads on a standby again and can write.
// - No server connection is left in a transaction, and no invariant was violated.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "test/session/judged_client.h"

namespace weir::test {

enum class Fault {
  Cut,       // the connection ends without a word
  Terminate, // as with pg_terminate_backend()
  Restart,   // all connections of the server end, and it refuses new ones for 2 s
  Stall,     // the connection is silent for 6 s: beyond every deadline that has no parameter
  Pause,     // the server is silent for 2 s, which is less than health_check_timeout
  Freeze,    // the server is silent for 12 s: beyond the timeouts of logins and pgweir's queries
  Cancel     // the client sends a cancel request
};
inline constexpr std::array kEveryFault{Fault::Cut,   Fault::Terminate, Fault::Restart,
                                        Fault::Stall, Fault::Pause,     Fault::Freeze,
                                        Fault::Cancel};
std::string name_of(Fault fault);

// With Cold, each run has a new pgweir, and the client's login is part of the dialogue.
enum class Start { Warm, Cold };

class FaultSweep {
public:
  FaultSweep(Stage& stage, Fault fault, Start start = Start::Warm);

  // Of typical_dialogues(); all of them without names. Fails the test for each wrong run, up to a
  // few. WEIR_DIALOGUE=NAME replaces the names.
  void run(std::vector<std::string> names = {});

private:
  // Returns the number of faults.
  int sweep(const Dialogue& dialogue);
  // Returns what was wrong.
  std::string run_once(const Dialogue& dialogue);
  void on_message(Link& link);
  void inject(Link& link);
  bool excuses_loss(const Link& link) const;
  void pause_between_requests();
  std::string recover();
  std::string reads_on_a_standby();
  std::string check_servers();

  Stage& stage_;
  const Fault fault_;
  const Start start_;
  // Of the current run.
  Dialogue::Kind kind_ = Dialogue::Kind::Other;
  int messages_before_fault_ = -1; // negative: the fault has been injected, or there is none
  std::string victim_;             // empty until the fault
  bool follows_a_row_ = false;     // so the client may have a part of its result
  Time fault_ends_at_{0};
  Excuses excuses_;
  model::Writes writes_;
  std::unique_ptr<JudgedClient> client_;
  std::string transcript_;
};

} // namespace weir::test
