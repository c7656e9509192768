// A client's connection, as the login and the admin console use it.
#pragma once

#include <string_view>

#include "common/base/error.h"
#include "common/base/io/stream.h"

namespace weir::child {

class ClientConnection {
public:
  virtual Stream& stream() = 0;
  void write(std::string_view bytes) { stream().write(bytes); }
  // Sends the error as FATAL, logs it and closes the connection.
  virtual void fail(Error error) = 0;
  // Closes the connection without a message. `why` is for the log.
  virtual void end(std::string_view why) = 0;
  // Offers input that was not consumed again, at the end of this turn of the loop.
  virtual void resume_input() = 0;

protected:
  ~ClientConnection() = default;
};

} // namespace weir::child
