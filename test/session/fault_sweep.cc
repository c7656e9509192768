#include "test/session/fault_sweep.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>

namespace weir::test {
namespace {

using namespace std::chrono_literals;

constexpr int kMostFailuresShown = 2;
constexpr Time kThinkTime = 1ms;

Time duration_of(Fault fault) {
  switch (fault) {
  case Fault::Restart:
  case Fault::Pause: return 2s;
  case Fault::Stall: return 6s;
  case Fault::Freeze: return 12s;
  default: return 0s;
  }
}

} // namespace

std::string name_of(Fault fault) {
  static constexpr std::array kNames{"cut",   "terminate", "restart", "stall",
                                     "pause", "freeze",    "cancel"};
  return kNames.at(static_cast<std::size_t>(fault));
}

FaultSweep::FaultSweep(Stage& stage, Fault fault, Start start)
    : stage_(stage), fault_(fault), start_(start) {
  stage.servers().direct(0).must(std::string(model::kSchemaSql) +
                                 "; GRANT USAGE ON SCHEMA model TO PUBLIC"
                                 "; GRANT ALL ON ALL TABLES IN SCHEMA model TO PUBLIC");
}

void FaultSweep::run(std::vector<std::string> names) {
  if (const char* only = std::getenv("WEIR_DIALOGUE")) names = {only};
  int faults = 0;
  for (const Dialogue& dialogue : typical_dialogues()) {
    if (!names.empty() && std::ranges::count(names, dialogue.name) == 0) continue;
    const int count = sweep(dialogue);
    EXPECT_GE(count, 3) << dialogue.name << " has too few messages";
    faults += count;
  }
  EXPECT_GT(faults, 0);
  fmt::print("{} faults\n", faults);
}

int FaultSweep::sweep(const Dialogue& dialogue) {
  kind_ = dialogue.kind;
  int failures = 0;
  // Position -1 has no fault. It fills the caches, so that the other runs have the same messages.
  for (int position = -1;; ++position) {
    const std::size_t log_before = stage_.log_size();
    messages_before_fault_ = position;
    const std::string wrong = run_once(dialogue);
    if (!wrong.empty()) {
      ADD_FAILURE() << fmt::format("{}: {} at message {} ({}): {}\nThe client got: {}\n{}{}",
                                   dialogue.name, name_of(fault_), position, victim_, wrong,
                                   transcript_, stage_.network().trace(),
                                   stage_.log().substr(log_before));
      stage_.restart_proxy();
      stage_.servers().direct(0).must("DELETE FROM model.writes");
      ++failures;
    }
    const bool is_past_the_end = position >= 0 && victim_.empty();
    if (is_past_the_end || failures == kMostFailuresShown) return position;
  }
}

std::string FaultSweep::run_once(const Dialogue& dialogue) {
  victim_.clear();
  excuses_ = {};
  writes_ = {};
  client_.reset();
  if (start_ == Start::Cold) stage_.restart_proxy();
  stage_.network().clear_trace();
  const Link::Observer observer = [this](Link& link, Direction direction, const Message& message) {
    // A login reports a dozen parameters, which are all alike.
    if (message.tag != 'S' || message.body.empty()) on_message(link);
    if (direction == Direction::ToProxy) follows_a_row_ = message.tag == 'D';
  };
  stage_.network().observe(start_ == Start::Cold ? observer : nullptr);
  client_ = std::make_unique<JudgedClient>(stage_, writes_, excuses_);
  stage_.network().observe(observer);
  for (const Exchange& exchange : dialogue.exchanges) {
    client_->run(exchange);
    pause_between_requests();
  }
  stage_.network().observe(nullptr);

  transcript_ = client_->transcript();
  std::string wrong = client_->wrong();
  if (wrong.empty()) wrong = recover();
  stage_.hurry(false);
  client_.reset();
  stage_.run_for(10ms);
  return wrong.empty() ? check_servers() : wrong;
}

void FaultSweep::pause_between_requests() {
  stage_.run_for(kThinkTime);
  for (Link& link : stage_.network().links()) {
    if (link.user() == Client::kUser && !link.has_ended()) on_message(link);
  }
  stage_.run_for(kThinkTime);
}

void FaultSweep::on_message(Link& link) {
  if (messages_before_fault_ < 0 || messages_before_fault_-- > 0) return;
  victim_ = fmt::format("{:.4f}, node {} [{}], user {}",
                        std::chrono::duration<double>(stage_.now()).count(), link.node(),
                        link.pid(), link.user());
  fault_ends_at_ = stage_.now() + duration_of(fault_);
  excuses_ = {.cancel = fault_ == Fault::Cancel, .loss = excuses_loss(link)};
  stage_.hurry(true);
  inject(link);
}

void FaultSweep::inject(Link& link) {
  switch (fault_) {
  case Fault::Cut: return link.cut();
  case Fault::Terminate: return link.terminate();
  case Fault::Restart: return stage_.network().stop(link.node(), duration_of(fault_));
  case Fault::Stall: return link.stall(duration_of(fault_));
  case Fault::Pause:
  case Fault::Freeze: return stage_.network().freeze(link.node(), duration_of(fault_));
  case Fault::Cancel:
    if (client_ != nullptr) client_->cancel();
  }
}

bool FaultSweep::excuses_loss(const Link& link) const {
  if (fault_ == Fault::Stall || fault_ == Fault::Pause || fault_ == Fault::Cancel) return false;
  // An administrator who terminates a running read wants it to end.
  if (fault_ == Fault::Terminate) return true;
  const bool can_run_elsewhere = kind_ == Dialogue::Kind::PlainReads && !follows_a_row_;
  return !can_run_elsewhere || link.node() == 0;
}

std::string FaultSweep::recover() {
  stage_.run_for(std::max(fault_ends_at_ - stage_.now(), kThinkTime));
  if (!stage_.run_until([this] { return stage_.proxy().is_healthy(); }))
    return "the nodes do not return to service";
  client_->expect_silence();
  if (client_->status() != 'I') client_->run(simple({{model::Sql::Rollback}}));
  if (!client_->wrong().empty()) return "after the dialogue: " + client_->wrong();

  excuses_ = {};
  if (!client_->works()) client_ = std::make_unique<JudgedClient>(stage_, writes_, excuses_);
  if (std::string wrong = reads_on_a_standby(); !wrong.empty()) return wrong;
  client_->run(simple({{model::Sql::Write}}));
  return client_->wrong().empty() ? "" : "in the next write: " + client_->wrong();
}

std::string FaultSweep::reads_on_a_standby() {
  // pgweir pauses after some failures. The pauses here add up to 40 s.
  for (Time pause = 5ms; pause < 30s; pause *= 2) {
    client_->run(simple({{model::Sql::Read, "2"}}));
    if (!client_->works()) return "in a later read: " + client_->wrong();
    if (stage_.network().nodes_of("FROM model.numbers WHERE").back() != 0) return {};
    // Repeated replies would show a standby behind the primary's own WAL records forever.
    stage_.hurry(true);
    stage_.run_for(pause);
  }
  return "the session does not read on a standby again: " + client_->route_of_a_read();
}

std::string FaultSweep::check_servers() {
  for (const Link& link : stage_.network().links()) {
    if (link.opener() == Opener::Child && !link.has_ended() && link.status() != 'I')
      return fmt::format("a transaction is left open in process {}", link.pid());
  }
  if (stage_.proxy().violations() > 0) return "an invariant was violated";
  std::multiset<std::string> stored;
  for (const Row& row :
       stage_.servers().direct(0).exec("DELETE FROM model.writes RETURNING value").rows)
    stored.insert(row.at(0).value());
  for (const std::string& value : stored) {
    if (stored.count(value) > 1) return fmt::format("the write {} is stored twice", value);
    if (!writes_.acknowledged.contains(value) && !writes_.in_doubt.contains(value))
      return fmt::format("the write {} has failed, but is stored", value);
  }
  for (const std::string& value : writes_.acknowledged) {
    if (!stored.contains(value)) return fmt::format("the acknowledged write {} is lost", value);
  }
  return {};
}

} // namespace weir::test
