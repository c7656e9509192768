// The PCP process itself, on sockets of the test, with the test as its parent: what operators get,
// and what hostile peers do to nobody but themselves.
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "common/config/loader.h"
#include "common/process/role_context.h"
#include "common/security/reload_channel.h"
#include "common/security/settings.h"
#include "common/shmem/mapping.h"
#include "pcp/client/client.h"
#include "pcp/messages/credentials.h"
#include "pcp/pcp_main.h"
#include "test/unit/shmem/shared_object.h"

namespace weir::pcp {
namespace {

using namespace std::string_literals;
using shmem::Deadline;
using shmem::Fork;

constexpr int kPort = 9898;

std::string new_folder() {
  char name[] = "/tmp/pcpXXXXXX";
  if (mkdtemp(name) == nullptr) std::abort();
  return name;
}

sockaddr_un address_in(const std::string& folder) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::string path = folder + "/.s.PGSQL." + std::to_string(kPort);
  std::memcpy(address.sun_path, path.c_str(), path.size() + 1);
  return address;
}

// A peer that may send anything.
class Peer {
public:
  explicit Peer(const std::string& folder) : fd_(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    const sockaddr_un address = address_in(folder);
    connected =
        ::connect(fd_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  }
  bool send(std::string_view bytes) {
    return ::send(fd_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL) ==
           static_cast<ssize_t>(bytes.size());
  }
  // As much as the other side takes, or MOST.
  std::size_t flood(std::string_view bytes, std::size_t most) {
    std::size_t total = 0;
    for (ssize_t sent = 0; total < most && (sent = ::send(fd_.get(), bytes.data(), bytes.size(),
                                                          MSG_NOSIGNAL | MSG_DONTWAIT)) > 0;)
      total += static_cast<std::size_t>(sent);
    return total;
  }
  // COUNT bytes.
  std::string read(std::size_t count) {
    std::string bytes(count, '\0');
    const ssize_t got = ::recv(fd_.get(), bytes.data(), count, MSG_WAITALL);
    bytes.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
    return bytes;
  }
  // All until the other side closes.
  std::string read_to_end() {
    std::string all;
    const Deadline deadline;
    while (!deadline.over()) {
      pollfd waits{fd_.get(), POLLIN, 0};
      if (::poll(&waits, 1, 100) <= 0) continue;
      char bytes[4096];
      const ssize_t got = ::recv(fd_.get(), bytes, sizeof bytes, 0);
      if (got <= 0) return all;
      all.append(bytes, static_cast<std::size_t>(got));
    }
    ADD_FAILURE() << "the connection is not closed";
    return all;
  }
  bool connected = false;

private:
  UniqueFd fd_;
};

class PcpServerTest : public ::testing::Test {
protected:
  void start(const std::string& more = "") {
    write("pcp.conf", "op:5ebe2294ecd0e0f08eab7690d2a6ee69\n"); // "secret"
    write("pgweir.conf",
          "backend_hostname0 = '127.0.0.1'\nbackend_port0 = 5432\nlog_min_messages = 'fatal'\n" +
              more);
    const auto loaded = config::load({folder_ + "/pgweir.conf", {}, {}});
    ASSERT_TRUE(loaded.config) << loaded.errors.at(0).message;
    auto mapping = shmem::Mapping::create({1, 4, 4, 1U << 20U});
    ASSERT_TRUE(mapping);
    mapping_ = std::move(*mapping);
    shmem::NodeView view;
    view.count = 1;
    view.nodes[0].port = 5432;
    view.nodes[0].status = shmem::NodeStatus::Up;
    mapping_->node_table().publish(view);
    parent_ = std::make_unique<Fork>([this] { note_signals(); });
    const Deadline deadline;
    while (!*ready_ && !deadline.over()) usleep(1000);
    mapping_->status().parent_pid = parent_->pid();
    UniqueFd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    const sockaddr_un address = address_in(folder_);
    ASSERT_EQ(::bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
    ASSERT_EQ(::listen(fd.get(), 128), 0);
    sockets_.push_back({std::move(fd), true});
    context_.config = loaded.config;
    context_.security = std::make_shared<security::Settings>();
    context_.reloads = reloads_.get();
    context_.mapping = mapping_.get();
    context_.pcp_sockets = &sockets_;
    context_.wakes = &wakes_;
    server_ = std::make_unique<Fork>([this] { pcp_main(context_); });
  }
  ~PcpServerTest() override {
    server_.reset();
    parent_.reset();
    std::filesystem::remove_all(folder_);
  }

  void write(const std::string& name, const std::string& text) const {
    std::ofstream(folder_ + "/" + name) << text;
  }

  // A client that has logged in, or the error.
  Result<Client> client(const std::string& password = "secret",
                        const std::string& user = "op") const {
    Client client(false);
    WEIR_TRY(client.connect(folder_, kPort));
    WEIR_TRY(client.login(user, password));
    return client;
  }
  static Request request(Command command, std::int32_t id = 0, char letter = 's') {
    Request request;
    request.command = command;
    request.id = id;
    request.letter = letter;
    return request;
  }
  // Somebody else is served.
  void expect_service() {
    auto other = client();
    ASSERT_TRUE(other) << other.error().message;
    const auto count = other->ask(request(Command::NodeCount));
    ASSERT_TRUE(count);
    EXPECT_EQ(count->last, std::vector<std::string>{"1"});
  }
  std::string bytes_of(Command command) const { return request_packet(request(command)); }
  int signalled() const {
    const Deadline deadline;
    while (*signal_ == 0 && !deadline.over()) usleep(1000);
    return signal_->exchange(0);
  }
  // The next request on the desk, as the parent takes it.
  shmem::NodeRequestDesk::Asked taken() {
    const Deadline deadline;
    while (!deadline.over()) {
      if (const auto asked = mapping_->node_requests().take()) return *asked;
      usleep(1000);
    }
    ADD_FAILURE() << "nobody asks";
    return {};
  }
  void decide(shmem::NodeRequestDesk::Ticket ticket, const char* refusal) {
    shmem::NodeOutcome outcome;
    outcome.accepted = *refusal == '\0';
    outcome.reason.assign(refusal);
    EXPECT_TRUE(mapping_->node_requests().answer(ticket, outcome));
    wakes_[process::RoleContext::kPcpWake].notify();
  }

  std::string folder_ = new_folder();
  std::unique_ptr<shmem::Mapping> mapping_;

private:
  void note_signals() const {
    sigset_t all;
    sigemptyset(&all);
    for (const int each : {SIGHUP, SIGINT, SIGTERM, SIGQUIT}) sigaddset(&all, each);
    sigprocmask(SIG_BLOCK, &all, nullptr);
    *ready_ = true;
    for (int got = 0; sigwait(&all, &got) == 0;) {
      *signal_ = got;
      if (got == SIGHUP) answer_reload();
    }
  }
  void answer_reload() const {
    reloads_->begin_attempt();
    const auto loaded = config::load({folder_ + "/pgweir.conf", {}, {}});
    reloads_->end_attempt(loaded.config ? Status()
                                        : fail(make_error("F0000", loaded.errors.at(0).message)));
    wakes_[process::RoleContext::kPcpWake].notify();
  }

  std::unique_ptr<security::ReloadChannel> reloads_ = security::ReloadChannel::create().value();
  shmem::Shared<std::atomic<int>> signal_;
  shmem::Shared<std::atomic<bool>> ready_;
  std::vector<process::ListenSocket> sockets_;
  std::vector<Wake> wakes_ = std::vector<Wake>(process::RoleContext::kFirstChildWake);
  process::RoleContext context_;
  std::unique_ptr<Fork> parent_;
  std::unique_ptr<Fork> server_;
};

TEST_F(PcpServerTest, several_commands_on_one_connection) {
  start();
  auto operator_ = client();
  ASSERT_TRUE(operator_) << operator_.error().message;
  for (int i = 0; i < 3; ++i)
    EXPECT_EQ(operator_->ask(request(Command::NodeCount))->last, std::vector<std::string>{"1"});
  EXPECT_EQ(operator_->ask(request(Command::NodeInfo, -1))->rows.size(), 1U);
  EXPECT_GT(operator_->ask(request(Command::PoolStatus))->rows.size(), 100U);
  EXPECT_EQ(operator_->ask(request(Command::NodeInfo, 7)).error().detail, "invalid node ID : 7");
  for (const Command later : {Command::RotateLog, Command::InvalidateCache, Command::WatchdogInfo})
    EXPECT_FALSE(operator_->ask(request(later)));
  EXPECT_TRUE(operator_->ask(request(Command::NodeCount))) << "an error ends no connection";
}

TEST_F(PcpServerTest, a_wrong_password_is_answered_late_and_holds_up_nobody) {
  start();
  std::vector<std::unique_ptr<Fork>> guessers;
  const auto begin = std::chrono::steady_clock::now();
  for (int i = 0; i < 20; ++i) {
    guessers.push_back(std::make_unique<Fork>([this] {
      const auto refused = client("wrong");
      if (refused || refused.error().severity != Severity::Fatal ||
          refused.error().detail != "username and/or password does not match")
        shmem::die();
    }));
  }
  expect_service();
  for (auto& guesser : guessers) EXPECT_TRUE(guesser->ended_well());
  EXPECT_GE(std::chrono::steady_clock::now() - begin, std::chrono::seconds(1));
  EXPECT_FALSE(client("secret", "nobody"));
  EXPECT_FALSE(client("secret", ""));
}

TEST_F(PcpServerTest, users_are_read_at_each_login) {
  start();
  write("pcp.conf", "new:5ebe2294ecd0e0f08eab7690d2a6ee69\n");
  EXPECT_TRUE(client("secret", "new"));
  std::filesystem::remove(folder_ + "/pcp.conf");
  EXPECT_FALSE(client("secret", "new"));
}

TEST_F(PcpServerTest, an_unreadable_file_keeps_its_users) {
  start();
  EXPECT_TRUE(client());
  std::filesystem::remove(folder_ + "/pcp.conf");
  std::filesystem::create_directory(folder_ + "/pcp.conf"); // unreadable even for root
  EXPECT_TRUE(client());
}

TEST_F(PcpServerTest, rules_broken) {
  start();
  for (const std::string& bytes :
       {"M\0\0\0\0"s, "M\0\0\0\3"s, "M\xff\xff\xff\xff"s, "R\0\0\1\4"s, "?\0\0\0\4"s, "\0\0\0\0\4"s,
        "R\0\0\0\5a"s, "GET / HTTP/1.1\r\n\r\n"s}) {
    Peer peer(folder_);
    peer.send(bytes);
    EXPECT_NE(peer.read_to_end().find("SFATAL\0CXX000\0Minvalid PCP packet"s), std::string::npos)
        << bytes;
  }
  for (const Command command :
       {Command::NodeCount, Command::Stop, Command::DetachNode, Command::SetParameter}) {
    Peer peer(folder_);
    peer.send(bytes_of(Command::AskSalt) + bytes_of(command));
    EXPECT_NE(peer.read_to_end().find("connection not authorized"), std::string::npos);
  }
  Peer unsalted(folder_);
  unsalted.send("R\0\0\0\x0eop\0digest\0"s);
  EXPECT_NE(unsalted.read_to_end().find("does not match"), std::string::npos);
  expect_service();
}

TEST_F(PcpServerTest, a_slow_peer_gets_its_time_and_no_more) {
  start("authentication_timeout = 1\n");
  Peer half(folder_);
  half.send("M\0\0"s);
  expect_service();
  EXPECT_EQ(half.read_to_end(), "");
}

TEST_F(PcpServerTest, a_crowd_that_does_not_log_in_makes_room) {
  start();
  std::vector<std::unique_ptr<Peer>> crowd;
  for (int i = 0; i < 100; ++i) {
    crowd.push_back(std::make_unique<Peer>(folder_));
    EXPECT_TRUE(crowd.back()->connected);
  }
  expect_service();
  EXPECT_EQ(crowd.front()->read_to_end(), "") << "the oldest had to go";
}

TEST_F(PcpServerTest, operators_who_have_gone_silent_make_room) {
  start();
  std::vector<Client> silent;
  for (int i = 0; i < 64; ++i) {
    auto one = client();
    ASSERT_TRUE(one) << i << ": " << one.error().message;
    silent.push_back(std::move(*one));
  }
  ASSERT_TRUE(silent[0].ask(request(Command::NodeCount)));
  expect_service();
  EXPECT_TRUE(silent[0].ask(request(Command::NodeCount))) << "it was at work after the others";
  EXPECT_FALSE(silent[1].ask(request(Command::NodeCount)))
      << "the one that was silent for longest had to go";
  EXPECT_TRUE(silent[2].ask(request(Command::NodeCount)));
}

TEST_F(PcpServerTest, who_does_not_read_gets_no_more_answers) {
  start();
  Peer glutton(folder_);
  glutton.send(bytes_of(Command::AskSalt));
  const std::string salt = glutton.read(9).substr(5);
  Request login = request(Command::Login);
  login.first = "op";
  login.second = *login_digest(*password_hash("secret"), "op", salt);
  glutton.send(request_packet(login));
  EXPECT_NE(glutton.read(22).find("AuthenticationOK"), std::string::npos);
  std::string many;
  for (int i = 0; i < 100; ++i) many += bytes_of(Command::PoolStatus);
  // Its answers are kept back, and so its questions are not taken any more: the flood comes to an
  // end.
  constexpr std::size_t kMost = 20U << 20U;
  EXPECT_LT(glutton.flood(many, kMost), kMost);
  expect_service();
}

TEST_F(PcpServerTest, the_parent_decides_about_nodes) {
  start();
  Fork attaching([this] {
    const auto reply = client()->ask(request(Command::AttachNode, 1));
    if (!reply) shmem::die();
  });
  const auto attach = taken();
  Fork detaching([this] {
    const auto reply = client()->ask(request(Command::DetachGracefully, 2));
    if (reply || reply.error().detail != "it is the last one") shmem::die();
  });
  const auto detach = taken();
  EXPECT_EQ(attach.request.action, shmem::NodeAction::Attach);
  EXPECT_EQ(attach.request.node, 1);
  EXPECT_EQ(attach.request.asked_by.view(), "op");
  EXPECT_EQ(detach.request.action, shmem::NodeAction::DetachGracefully);
  expect_service();
  decide(detach.ticket, "it is the last one");
  EXPECT_TRUE(detaching.ended_well());
  decide(attach.ticket, "");
  EXPECT_TRUE(attaching.ended_well());
}

TEST_F(PcpServerTest, signals_for_the_parent) {
  start();
  auto operator_ = client();
  ASSERT_TRUE(operator_);
  for (const auto& [mode, signal] : {std::pair{'s', SIGTERM}, {'f', SIGINT}, {'i', SIGQUIT}}) {
    EXPECT_TRUE(operator_->ask(request(Command::Stop, 0, mode)));
    EXPECT_EQ(signalled(), signal);
  }
  EXPECT_FALSE(operator_->ask(request(Command::Stop, 0, 'x')));
  EXPECT_TRUE(operator_->ask(request(Command::ReloadConfig, 0, 'l')));
  EXPECT_EQ(signalled(), SIGHUP);
  write("pgweir.conf",
        "backend_hostname0 = '127.0.0.1'\nbackend_port0 = 5432\nno_such_thing = 1\n");
  const auto refused = operator_->ask(request(Command::ReloadConfig, 0, 'l'));
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().detail.find("no_such_thing"), std::string::npos)
      << refused.error().detail;
  EXPECT_EQ(signalled(), SIGHUP);
  EXPECT_TRUE(operator_->ask(request(Command::Stop, 0, 'f')));
  EXPECT_EQ(signalled(), SIGINT);
}

} // namespace
} // namespace weir::pcp
