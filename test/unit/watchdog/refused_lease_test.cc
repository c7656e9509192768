// What a participant logs when the store refuses to grant it a lease.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "watchdog/agreement/participant.h"

namespace weir::watchdog {
namespace {

// An empty store that answers reads and grants when the test calls answer().
class GrantingStore final : public Kv {
public:
  void answer(const LeaseAnswer& lease) {
    RangeAnswer empty;
    empty.status = KvStatus::Ok;
    if (const auto done = std::exchange(read_, nullptr)) done(empty);
    if (const auto done = std::exchange(grant_, nullptr)) done(lease);
  }

  void get(KeyRange /*range*/, Milliseconds /*within*/, Callback<RangeAnswer> done) override {
    read_ = std::move(done);
  }
  void grant(Milliseconds /*ttl*/, Milliseconds /*within*/, Callback<LeaseAnswer> done) override {
    grant_ = std::move(done);
  }
  void commit(Transaction /*transaction*/, Milliseconds /*within*/,
              Callback<KvAnswer> /*done*/) override {}
  void keep_alive(LeaseId /*lease*/, Milliseconds /*within*/,
                  Callback<LeaseAnswer> /*done*/) override {}
  void revoke(LeaseId /*lease*/, Milliseconds /*within*/, Callback<KvAnswer> /*done*/) override {}
  std::unique_ptr<Watch> watch(KeyRange /*range*/, Revision /*from*/, Milliseconds /*within*/,
                               Callback<WatchNews> /*news*/) override {
    return std::make_unique<Watch>();
  }

private:
  Callback<RangeAnswer> read_;
  Callback<LeaseAnswer> grant_;
};

TEST(RefusedLease, EachReasonIsLoggedOnce) {
  GrantingStore store;
  Monotonic now{std::chrono::hours(1)};
  std::vector<std::string> log;
  ParticipantSettings settings;
  settings.keys = {"/weir/", 3};
  Participant participant(store, settings,
                          {[&] { return now; }, [](const Decision&) {}, [](const Agreed&) {},
                           [&](const std::string& line) { log.push_back(line); }});
  const auto times_logged = [&](KvStatus status, const std::string& reason) {
    for (int second = 0; second < 5; ++second) {
      now += std::chrono::seconds(1);
      participant.tick();
      store.answer({{status, 0, reason}});
    }
    return std::ranges::count_if(log,
                                 [&](const std::string& line) { return line.ends_with(reason); });
  };
  EXPECT_EQ(times_logged(KvStatus::Refused, "mvcc: database space exceeded"), 1);
  EXPECT_EQ(times_logged(KvStatus::Unauthorised, "permission denied"), 1);
  EXPECT_EQ(times_logged(KvStatus::Unknown, "timed out"), 0) << "that is no refusal";
}

} // namespace
} // namespace weir::watchdog
