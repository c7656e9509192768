// Lets an object pass out callbacks that may outlive it.
#pragma once

#include <memory>
#include <utility>

namespace weir::child {

class CallbackGuard {
public:
  // The result does nothing after cancel() or the guard's destruction.
  template <typename Callback> auto wrap(Callback callback) {
    return [alive = token(), callback = std::move(callback)](auto&&... arguments) {
      if (!alive.expired()) callback(std::forward<decltype(arguments)>(arguments)...);
    };
  }
  // Expires at the same time.
  std::weak_ptr<void> token() {
    if (alive_ == nullptr) alive_ = std::make_shared<char>();
    return alive_;
  }
  void cancel() { alive_.reset(); }

private:
  std::shared_ptr<void> alive_;
};

} // namespace weir::child
