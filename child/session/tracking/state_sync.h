// Gives a connection the session's settings (rules 1 to 3).
// A connection that has nothing to lose gets them as a prelude, in the same write as the batch. If
// the server refuses the prelude, a separate round trip on a new connection finds out why.
#pragma once

#include "child/protocol/prelude.h"
#include "child/session/core/session_core.h"
#include "child/session/tracking/side_effect_tracker.h"

namespace weir::child {

class StateSync {
public:
  StateSync(SessionCore& core, const SideEffectTracker& effects)
      : core_(core), client_(core.client), effects_(effects) {}

  // The session's settings, including uncommitted ones.
  const StateImagePtr& image() {
    if (image_version_ != core_.state.version()) update_image();
    return image_;
  }
  // Only between transactions.
  bool is_current(const Backend& backend) {
    return backend.applied == Backend::kAsImage ? backend.image == image()
                                                : core_.state.caught_up(backend.applied);
  }

  // What a prelude would have to replay. Empty if none is needed or allowed.
  Replay prelude_for(const Backend& backend, bool discard_sequences);
  // From now on the connection counts as current, and the batch must be its next message.
  void start_prelude(Backend& backend, Replay replay);
  // In place of those two and replay(), for a plain read that runs no user-defined code. True if
  // the connection differs only in driver settings, and the read must be its next message. Its
  // `image` then describes it, also after the read: see Exchange::keep_image().
  bool set_up_read(Backend& backend, const Batch& batch);
  // A check that fails on the server unless the batch may run. It goes before the settings.
  struct Guard {
    std::string messages;
    std::size_t closes = 0; // among them; the last message is one
    // Gets the server's error or null, and PreludeAnswers::first_row(). Not called after a cancel
    // request or a lost connection.
    std::function<void(const Error*, Bytes)> done;

    void add(std::string_view sql) {
      encode_named_run(messages, "pgweir_check", sql);
      closes += 2;
    }
  };
  // The batch must be the connection's next message. The guard goes before any other.
  void add_guard(Guard guard);
  bool in_prelude() const { return prelude_ != nullptr; }
  Bytes with_prelude(Bytes batch) {
    return in_prelude() ? as_bytes(prelude_->messages.append(as_text(batch))) : batch;
  }
  PreludeAnswers::Step read_prelude(Backend& backend, Bytes bytes);
  // A cancel request may hit the prelude instead of the batch.
  void on_cancel() {
    if (in_prelude()) prelude_->cancelled = true;
  }
  bool prelude_cancelled() const { return prelude_->cancelled; }
  void drop_prelude() { prelude_.reset(); }

  // The round trip that the connection needs before the batch, which must outlive it.
  SetupQueryPtr replay(Backend& backend, const Batch& batch);
  // The batch is a BEGIN and the settings cannot be replayed. The next statement may fix them.
  bool defers_begin() const { return fallback_ == Fallback::DeferBegin; }
  void next_batch() { fallback_ = Fallback::None; }

  // RESET must return to the client's startup values, which a pooled connection does not know.
  bool resets_startup(const RoutePlan& plan) const;
  // There is no chance to restore them before the batch's next statement.
  bool resets_startup_midway(const Batch& batch) const;
  // One that the batch resets before a statement whose result may depend on it. Empty if none.
  std::string_view startup_lost_midway(const Batch& batch) const;
  // The same for a parameter that connect_query sets.
  std::string baseline_lost_midway(const Batch& batch) const;
  // Restores them and the baseline, then calls `done`, also if the connection is lost.
  SetupQueryPtr restore_startup(Backend& backend, std::function<void()> done);

private:
  // After the primary has refused the settings, for example a role that was dropped. A batch that
  // resets or replaces them runs with the remaining ones.
  enum class Fallback : std::uint8_t { None, DeferBegin, ReplayRest, RestReplayed };
  struct SentGuard {
    std::function<void(const Error*, Bytes)> done;
    std::size_t later_closes = 0;
  };
  struct Prelude {
    std::string messages;
    PreludeAnswers answers{};
    bool cancelled = false;
    std::vector<SentGuard> guards{}; // the unanswered ones, from the last to the first
  };

  void update_image();
  // Opening the transaction replays its own changes.
  bool before_begin() const { return !core_.transaction.idle(); }
  StateVersion wanted_version() const {
    return before_begin() ? core_.state.block_version() : core_.state.version();
  }
  Replay missing(const Backend& backend);
  bool allows_prelude(const Backend& backend) const;
  std::optional<StateImage> image_with_repeats(const Backend& backend);
  SetupQueryPtr replay_missing(Backend& backend, const Batch& batch);
  SetupQueryPtr replay_rest(Backend& backend, const Batch& batch);
  SetupOutcome on_refused(const Backend& backend, const Batch& batch, Error& error);

  SessionCore& core_;
  const ClientContext& client_;
  const SideEffectTracker& effects_;
  StateImagePtr image_;
  StateVersion image_version_ = 0;
  std::unique_ptr<Prelude> prelude_;
  StateVersion prelude_refused_ = 0;
  StateVersion rest_version_ = 0;
  Monotonic trusts_defaults_until_{}; // see image_with_repeats()
  Fallback fallback_ = Fallback::None;
};

} // namespace weir::child
