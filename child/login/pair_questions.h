// A login may meet a (database, user) that this child knows nothing of yet: a young child, or one
// whose connections all came from siblings. Then the siblings are asked before a server is: a login
// that needs no server waits for nobody's connection.
//
// Each sibling answers at once; one that does not know yet keeps the question, and answers again
// when it has found out. Who asked goes on at the first answer that helps, when all have said no,
// or after kPatience (a sibling may be stopped): then by a connection of its own, and an answer
// that comes while it waits for that still helps. A sibling that dies, or has no room for the
// question, has nothing to say.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "child/login/pair_messages.h"
#include "child/pool/pool_services.h"
#include "common/base/bytes.h"
#include "common/base/clock.h"
#include "common/base/event.h"

namespace weir::child {

class BackendCache;
struct LoginInfo;

// A login that waits.
class PairAsker {
public:
  // More is known of the pair than before, or that nobody else knows it. Comes again with each
  // answer until it withdraws.
  virtual void on_pair_news() = 0;

protected:
  ~PairAsker() = default;
};

class PairQuestions {
public:
  static constexpr Milliseconds kPatience{50};

  PairQuestions(const PoolServices& services, BackendCache& backends);
  ~PairQuestions();
  void start();

  // Of QUESTION the last three are given. True: ASKER has to wait for an answer. False: there is
  // nobody to ask, or all have said no. Either way it is told of later answers.
  bool ask(const PairQuestion& question, PairAsker& asker);
  void withdraw(PairAsker& asker);

  // A login of the pair has learnt from a server what it lacked: those who have asked are told.
  void found_out(const std::string& database, const std::string& user);

private:
  struct Open {
    PairQuestion question;
    std::vector<PairAsker*> askers;
    std::size_t unanswered = 0;
    bool over = false; // nobody waits for an answer alone any more
    Monotonic asked_at{};
    Timer timer;
  };

  void send(Open& open);
  void tell(Open& open);
  void on_question(Bytes bytes);
  void on_answer(Bytes bytes);
  bool make_answer(const PairQuestion& question, PairAnswer& answer) const;

  const PoolServices& services_;
  BackendCache& backends_;
  // from a random one on: an answer to a process that was here before means nothing
  std::uint64_t numbers_;
  std::vector<std::unique_ptr<Open>> open_; // own questions
  std::deque<PairQuestion> kept_; // of siblings, to which this process had no answer; oldest first
};

} // namespace weir::child
