#include "child/login/pair_questions.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "child/login/login_pair.h"
#include "child/runtime/siblings.h"
#include "child/state/login_info.h"
#include "common/base/log.h"
#include "common/base/random.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

// Questions of siblings that are kept; whoever asks again is answered again.
constexpr std::size_t kMostKept = 256;
// A question to which all have said no is sent again for a login that comes later than that: there
// may be other siblings by then.
constexpr std::chrono::seconds kAgain{1};

bool is_same(const PairQuestion& one, const PairQuestion& other) {
  return one.database == other.database && one.user == other.user &&
         one.startup_set == other.startup_set;
}

} // namespace

PairQuestions::PairQuestions(const PoolServices& services, BackendCache& backends)
    : services_(services), backends_(backends), numbers_(secure_random_u64()) {}

PairQuestions::~PairQuestions() = default;

void PairQuestions::start() {
  services_.siblings.take(Siblings::Kind::Question,
                          [this](Bytes bytes, UniqueFd) { on_question(bytes); });
  services_.siblings.take(Siblings::Kind::Answer,
                          [this](Bytes bytes, UniqueFd) { on_answer(bytes); });
}

// --------------------------------------------------------------------------------------------------------------
// asking

bool PairQuestions::ask(const PairQuestion& question, PairAsker& asker) {
  const auto known = std::find_if(open_.begin(), open_.end(), [&](const auto& open) {
    return is_same(open->question, question);
  });
  if (known != open_.end()) {
    Open& open = **known;
    if (std::find(open.askers.begin(), open.askers.end(), &asker) == open.askers.end())
      open.askers.push_back(&asker);
    if (open.over && services_.runtime.loop().now() - open.asked_at >= kAgain) send(open);
    return !open.over;
  }
  auto fresh = std::make_unique<Open>();
  Open& open = *fresh;
  open.question = question;
  open.question.asker = services_.runtime.context().slot;
  open.question.number = ++numbers_;
  open.askers.push_back(&asker);
  open.timer.set(services_.runtime.loop(), [this, &open] { tell(open); });
  open_.push_back(std::move(fresh));
  send(open);
  return !open.over;
}

void PairQuestions::send(Open& open) {
  const std::string bytes = encode_question(open.question);
  shmem::Mapping& mapping = *services_.runtime.context().mapping;
  open.unanswered = 0;
  for (int slot = 0; slot < mapping.children(); ++slot) {
    if (slot == services_.runtime.context().slot || mapping.child_row(slot).pid == 0) continue;
    if (services_.siblings.send(slot, Siblings::Kind::Question, bytes)) ++open.unanswered;
  }
  open.asked_at = services_.runtime.loop().now();
  open.over = open.unanswered == 0;
  if (!open.over) open.timer.arm(kPatience);
}

// Whoever is told may withdraw, and with the last one OPEN goes.
void PairQuestions::tell(Open& open) {
  open.over = true;
  open.timer.disarm();
  const std::uint64_t number = open.question.number;
  for (PairAsker* asker : std::vector<PairAsker*>(open.askers)) {
    const auto still = std::find_if(open_.begin(), open_.end(), [&](const auto& one) {
      return one->question.number == number;
    });
    if (still == open_.end()) return;
    const auto& askers = (*still)->askers;
    if (std::find(askers.begin(), askers.end(), asker) != askers.end()) asker->on_pair_news();
  }
}

void PairQuestions::withdraw(PairAsker& asker) {
  for (auto it = open_.begin(); it != open_.end();) {
    std::erase((*it)->askers, &asker);
    if (!(*it)->askers.empty()) {
      ++it;
      continue;
    }
    (*it)->timer.disarm();
    services_.runtime.loop().destroy_later(std::move(*it)); // its timer may be what calls
    it = open_.erase(it);
  }
}

void PairQuestions::on_answer(Bytes bytes) {
  std::optional<PairAnswer> answer = decode_answer(bytes);
  if (!answer) return log::error("an answer of another child is not understood");
  const auto it = std::find_if(open_.begin(), open_.end(), [&](const auto& open) {
    return open->question.number == answer->number;
  });
  if (it == open_.end()) return; // nobody waits for it any more
  Open& open = **it;
  if (open.unanswered > 0) --open.unanswered;
  if (!answer->pair) {
    if (open.unanswered == 0 && !open.over) tell(open);
    return;
  }
  const PairQuestion& question = open.question;
  LoginInfo& info = services_.logins.entry({0, question.database, question.user});
  const std::uint64_t as_of = answer->pair->checked_change;
  const bool learnt =
      learn_of_siblings(services_.logins, backends_, question.database, question.user, info,
                        std::move(*answer->pair), answer->oldest_change);
  if (learnt && answer->has_startup_set && info.checked_change == as_of &&
      info.startup_sets.size() < kMaxStartupSets) {
    info.startup_sets.emplace(question.startup_set, std::move(answer->startup_set));
  }
  // Another may know the startup set, too.
  const bool whole = learnt && (question.startup_set.empty() || answer->has_startup_set);
  if (whole || open.unanswered == 0 || open.over) tell(open);
}

// -----------------------------------------------------------------------------------------------------------
// answering

// Only what is certain: who hears of what may have changed would have to ask a server all the same.
bool PairQuestions::make_answer(const PairQuestion& question, PairAnswer& answer) const {
  answer.number = question.number;
  const LoginInfo* info = services_.logins.find({0, question.database, question.user});
  if (info == nullptr || !info->ready()) return false;
  if (!info->defaults_known || services_.logins.is_stale(*info)) return false;
  answer.pair = facts_of_pair(*info);
  answer.oldest_change = info->oldest_change;
  if (question.startup_set.empty()) return true;
  const auto set = info->startup_sets.find(question.startup_set);
  if (set == info->startup_sets.end()) return false;
  answer.has_startup_set = true;
  answer.startup_set = set->second;
  return true;
}

void PairQuestions::on_question(Bytes bytes) {
  std::optional<PairQuestion> question = decode_question(bytes);
  if (!question) return log::error("a question of another child is not understood");
  if (question->asker == services_.runtime.context().slot) return;
  PairAnswer reply;
  const bool whole = make_answer(*question, reply);
  // One that is too large to be sent is as good as none.
  if (!services_.siblings.send(question->asker, Siblings::Kind::Answer, encode_answer(reply)) &&
      reply.pair) {
    services_.siblings.send(question->asker, Siblings::Kind::Answer,
                            encode_answer({question->number, {}, 0, false, {}}));
  }
  if (whole) return;
  if (kept_.size() >= kMostKept) kept_.pop_front();
  kept_.push_back(std::move(*question));
}

void PairQuestions::found_out(const std::string& database, const std::string& user) {
  const auto is_meant = [&](const PairQuestion& question) {
    return question.database == database && question.user == user;
  };
  for (auto it = kept_.begin(); it != kept_.end();) {
    PairAnswer reply;
    if (!is_meant(*it) || !make_answer(*it, reply)) {
      ++it;
      continue;
    }
    services_.siblings.send(it->asker, Siblings::Kind::Answer, encode_answer(reply));
    it = kept_.erase(it);
  }
  if (std::none_of(open_.begin(), open_.end(),
                   [&](const auto& open) { return is_meant(open->question); }))
    return;
  // Not here: the one who has found out is in the middle of its work.
  services_.runtime.loop().defer([this, database, user] {
    std::vector<std::uint64_t> numbers;
    for (const auto& open : open_) {
      if (open->question.database == database && open->question.user == user)
        numbers.push_back(open->question.number);
    }
    for (const std::uint64_t number : numbers) {
      const auto it = std::find_if(open_.begin(), open_.end(), [&](const auto& open) {
        return open->question.number == number;
      });
      if (it != open_.end()) tell(**it);
    }
  });
}

} // namespace weir::child
