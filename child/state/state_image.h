// What a server connection holds of a session's state beyond a fresh login: so that a connection
// that is lent from transaction to transaction is brought from what it has to what the next session
// wants, and not cleared in between. Values; equal images of one table are one object, so that they
// are compared by address.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::child {

// What a backend must run, outside any transaction block, to be where the session is.
struct Replay {
  bool discard_all = false;    // first: DISCARD ALL
  bool reset_identity = false; // then: back to the login role
  bool reset_all = false;      // then: RESET ALL
  // then: set_config(name, value, false)
  std::vector<std::pair<std::string, std::string>> parameters;
  std::vector<std::string> statements; // then these, in order
  // What the three resets remove of the Baseline. It runs before `parameters`.
  std::vector<std::string> baseline = {};
  bool empty() const {
    return !discard_all && !reset_identity && !reset_all && parameters.empty() &&
           statements.empty();
  }
};

// "role" and "session_authorization": set last, and reset first.
bool is_identity(std::string_view parameter);
// The statement that takes PARAMETER back to what the login gave it.
std::string reset_text(const std::string& parameter);

struct StateImage {
  struct Setting {
    std::string parameter; // canonical, lower case; "role" and "session_authorization" stand last
    std::string replay;    // the statement that sets it
    bool operator==(const Setting&) const = default;
  };
  std::vector<Setting> settings; // in the order in which they are to be set
};

// Null: a fresh login.
using StateImagePtr = std::shared_ptr<const StateImage>;

// Of a connection on which code may have changed any setting, or the role. No session has it.
const StateImagePtr& unknown_image();

// What brings a connection from FROM to TO, outside any transaction block. Parameters are set with
// the rights of the login role; those that TO does not have return to what the login gave them.
Replay difference(const StateImage* from, const StateImage* to);

// The images of one process.
class StateImages {
public:
  // The one object that is equal to IMAGE; null if it is empty.
  StateImagePtr intern(StateImage image);
  std::size_t size() const { return images_.size(); }

private:
  // By hash, so that an expired entry does not keep a copy of the settings.
  std::unordered_map<std::size_t, std::weak_ptr<const StateImage>> images_;
  std::size_t swept_at_ = 64;
};

} // namespace weir::child
