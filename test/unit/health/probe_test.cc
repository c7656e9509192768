// Servers that lie: what a check makes of whatever is sent to it.
#include "health/probe.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <optional>
#include <string>
#include <thread>

#include "common/base/unique_fd.h"

namespace weir::health {
namespace {

using shmem::Answer;

// Takes one connection, waits for its first word, sends TEXT, and keeps it open until the end, or
// closes it.
class Liar {
public:
  Liar(std::string text, bool closes)
      : text_(std::move(text)), closes_(closes),
        listener_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    EXPECT_EQ(::bind(listener_.get(), reinterpret_cast<sockaddr*>(&address), size), 0);
    EXPECT_EQ(::listen(listener_.get(), 5), 0);
    EXPECT_EQ(::getsockname(listener_.get(), reinterpret_cast<sockaddr*>(&address), &size), 0);
    port_ = ntohs(address.sin_port);
    thread_ = std::thread([this] { serve(); });
  }
  ~Liar() {
    if (thread_.joinable()) thread_.join();
  }
  int port() const { return port_; }

private:
  void serve() {
    const UniqueFd client(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
    char word[1024];
    if (::recv(client.get(), word, sizeof word, 0) <= 0) return;
    if (!text_.empty()) ::send(client.get(), text_.data(), text_.size(), MSG_NOSIGNAL);
    // Until the other side has had enough.
    while (!closes_ && ::recv(client.get(), word, sizeof word, 0) > 0) {
    }
  }

  std::string text_;
  bool closes_;
  UniqueFd listener_;
  int port_ = 0;
  std::thread thread_;
};

ProbeAnswer ask(int port, Milliseconds timeout) {
  EventLoop loop;
  std::optional<ProbeAnswer> answer;
  Probe probe(loop, [&](const ProbeAnswer& one) {
    answer = one;
    loop.stop();
  });
  ProbeTarget target;
  target.address = "127.0.0.1";
  target.port = port;
  target.user = target.database = "u";
  target.connect_timeout = timeout;
  target.login_only = true;
  probe.ask(target);
  if (!answer) loop.run();
  return *answer;
}

std::string error(const std::string& sqlstate) {
  std::string body = "SFATAL";
  body += '\0';
  body += "VFATAL";
  body += '\0';
  body += "C" + sqlstate;
  body += '\0';
  body += "Mno";
  body += '\0';
  body += '\0';
  return std::string("E\0\0\0", 4) + static_cast<char>(body.size() + 4) + body;
}

struct Case {
  const char* what;
  std::string text;
  bool closes;
  Answer answer;
};

TEST(Probe, WhateverIsSent) {
  for (const Case& one : {
           Case{"no slot is free", error("53300"), true, Answer::Saturated},
           Case{"starting", error("57P03"), true, Answer::Starting},
           Case{"a wrong password", error("28P01"), true, Answer::BadCredentials},
           Case{"any other error", error("XX000"), true, Answer::Error},
           Case{"another protocol", "HTTP/1.1 400 Bad Request\r\n\r\n", true, Answer::Garbled},
           Case{"binary rubbish", std::string("\xff\xfe\0\0\1\2\3\4\5\6\7\x8", 12), true,
                Answer::Garbled},
           Case{"it breaks off", "", true, Answer::Garbled},
           Case{"half a message", std::string("R\0\0", 3), true, Answer::Garbled},
           Case{"it is silent", "", false, Answer::Silent},
           Case{"half a message, then silence", std::string("R\0\0", 3), false, Answer::Silent},
       }) {
    const Liar liar(one.text, one.closes);
    const ProbeAnswer answer =
        ask(liar.port(), one.closes ? Milliseconds(30000) : Milliseconds(200));
    EXPECT_EQ(answer.answer, one.answer) << one.what << ": " << answer.text;
    EXPECT_TRUE(answer.fresh);
  }
}

TEST(Probe, NobodyIsThere) {
  int port = 0;
  {
    const Liar gone("", true);
    port = gone.port();
    ask(port, Milliseconds(30000));
  }
  EXPECT_EQ(ask(port, Milliseconds(30000)).answer, Answer::Refused);
}

} // namespace
} // namespace weir::health
