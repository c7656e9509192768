// Socket activation, notifications and the watchdog. The test plays the part of systemd.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <array>
#include <filesystem>
#include <future>

#include "common/base/unique_fd.h"
#include "test/support/ini_fixture.h"
#include "test/support/paths.h"
#include "test/support/provoked_events.h"

namespace weir::test {
namespace {

class SystemdTest : public testing::Test {
protected:
  static UniqueFd bind_file(const std::string& path, int type) {
    UniqueFd fd(::socket(AF_UNIX, type | SOCK_CLOEXEC, 0));
    sockaddr_un address{AF_UNIX, {}};
    path.copy(address.sun_path, sizeof address.sun_path - 1);
    EXPECT_EQ(::bind(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    ::chmod(path.c_str(), 0777);
    return fd;
  }

  // Like ListenStream=PORT, it is an IPv6 socket that accepts IPv4 clients, if there is IPv6.
  UniqueFd bind_port() const {
    const auto port = htons(static_cast<std::uint16_t>(weir_.port()));
    UniqueFd fd(::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in6 six{AF_INET6, port, 0, {}, 0};
    six.sin6_addr.s6_addr32[2] = htonl(0xffff);
    six.sin6_addr.s6_addr32[3] = htonl(INADDR_LOOPBACK);
    if (::bind(fd.get(), reinterpret_cast<sockaddr*>(&six), sizeof six) == 0) return fd;
    fd = UniqueFd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in four{AF_INET, port, {htonl(INADDR_LOOPBACK)}, {}};
    EXPECT_EQ(::bind(fd.get(), reinterpret_cast<sockaddr*>(&four), sizeof four), 0);
    return fd;
  }

  // `command` is looked for in the instance's folder. `sockets` become descriptors from 3 up.
  ChildProcess start(const std::string& command, const std::vector<int>& sockets) const {
    std::vector<UniqueFd> inherited;
    std::string script = "export LISTEN_PID=$$ WATCHDOG_PID=$$; exec ./" + command;
    for (const int socket : sockets) {
      inherited.emplace_back(::fcntl(socket, F_DUPFD, 20));
      script += " " + std::to_string(2 + inherited.size()) + "<&" +
                std::to_string(inherited.back().get()) + "-";
    }
    SpawnOptions options;
    options.argv = {"/bin/bash", "-c", script};
    options.folder = weir_.folder();
    options.output = weir_.folder() + "/log";
    options.environment = {{"NOTIFY_SOCKET", weir_.folder() + "/notify"},
                           {"WATCHDOG_USEC", "100000"}};
    if (!sockets.empty()) options.environment["LISTEN_FDS"] = std::to_string(sockets.size());
    return ChildProcess(options);
  }

  // What has arrived since the last call, one message a line.
  std::string notifications() const {
    std::string all;
    std::array<char, 256> buffer{};
    for (ssize_t size = 0;
         (size = ::recv(notify_.get(), buffer.data(), buffer.size(), MSG_DONTWAIT)) > 0;)
      all += std::string(buffer.data(), static_cast<std::size_t>(size)) + "\n";
    return all;
  }
  bool expect_notification(const std::string& text) const {
    return expect_soon(text, [&] { return contains(notifications(), text); });
  }
  // The queue of the socket is short, so it is emptied meanwhile.
  void stop(ChildProcess& service) const {
    service.signal(SIGINT);
    expect_notification("STOPPING=1");
    expect_soon("the exit", [&] { return notifications().empty() && !service.running(); });
    EXPECT_EQ(service.status(), 0);
  }

  const Cluster& cluster_ = Cluster::shared();
  Pgweir weir_{cluster_, {}, Pgweir::Unstarted{}};
  UniqueFd notify_ = bind_file(weir_.folder() + "/notify", SOCK_DGRAM);
};

TEST_F(SystemdTest, passed_sockets_replace_the_configured_ones_and_outlive_a_restart) {
  const UniqueFd tcp = bind_port();
  const UniqueFd local = bind_file(weir_.socket_path(), SOCK_STREAM);
  ASSERT_EQ(::listen(tcp.get(), 8) + ::listen(local.get(), 8), 0);
  std::filesystem::create_symlink("pgweir", weir_.folder() + "/pgbouncer");
  write_file(weir_.folder() + "/users", "\"app\" \"app secret\"\n");
  write_file(weir_.folder() + "/hba", "host all all 127.0.0.1/32 trust\nlocal all all trust\n");
  write_file(
      weir_.folder() + "/ini",
      "[databases]\napp = host=127.0.0.1 port=" + std::to_string(cluster_.port(0)) +
          "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = " + std::to_string(weir_.port()) +
          "\nunix_socket_dir = /no/such/directory\nauth_type = hba\nauth_hba_file = hba\n"
          "auth_file = users\npool_mode = transaction\nnum_init_children = 2\nwork_dir = .\n");
  for (int run = 0; run < 2; ++run) {
    auto waiting =
        std::async(std::launch::async, [&] { return Connection(weir_.conninfo()).error(); });
    ChildProcess service = start("pgbouncer ini", {tcp.get(), local.get()});
    if (!expect_notification("READY=1")) ::shutdown(tcp.get(), SHUT_RDWR);
    ASSERT_EQ(waiting.get(), "");
    Connection(weir_.socket_conninfo()).must("SELECT 1");
    stop(service);
    EXPECT_TRUE(std::filesystem::exists(weir_.socket_path()));
  }
}

TEST_F(SystemdTest, a_descriptor_that_does_not_listen_stops_the_start) {
  const UniqueFd datagrams = bind_file(weir_.folder() + "/datagrams", SOCK_DGRAM);
  EXPECT_EQ(start("pgweir -n -f pgweir.conf", {datagrams.get()}).wait(), 1 << 8);
  EXPECT_TRUE(weir_.logged("descriptor 3 from systemd is not a listening stream socket"));
}

TEST_F(SystemdTest, only_a_running_parent_feeds_the_watchdog) {
  ChildProcess service = start("pgweir -n -f pgweir.conf", {});
  ASSERT_TRUE(expect_notification("READY=1"));
  ASSERT_TRUE(expect_notification("WATCHDOG=1"));
  service.signal(SIGSTOP);
  expect_soon("it stands still", [&] {
    return contains(read_file("/proc/" + std::to_string(service.pid()) + "/stat"), ") T ");
  });
  notifications();
  EXPECT_FALSE(
      wait_until([&] { return !notifications().empty(); }, std::chrono::milliseconds(200)));
  service.signal(SIGCONT);
  expect_notification("WATCHDOG=1");
  service.signal(SIGHUP);
  expect_notification("RELOADING=1");
  stop(service);
}

TEST_F(SystemdTest, the_package_upgrades_a_running_service) {
  const UniqueFd tcp = bind_port();
  ASSERT_EQ(::listen(tcp.get(), 8), 0);
  ChildProcess service = start("pgweir -n -f pgweir.conf", {tcp.get()});
  ASSERT_TRUE(expect_notification("READY=1"));
  const auto install = [this](const std::string& is_active) {
    const char* script = R"sh(PATH=$PWD:$PATH
      systemctl() { [ "$2" != is-active ] || $0; }
      eval "$(sed "/^systemd-/d; s|/run/systemd/system|.|; s|/etc/pgweir|$PWD|" postinst)")sh";
    auto done = std::async(std::launch::async, [&] {
      return run(
          {.argv = {"/bin/sh", "-c", script, is_active, "configure"}, .folder = weir_.folder()});
    });
    while (done.wait_for(std::chrono::milliseconds(10)) != std::future_status::ready)
      notifications();
    const Output output = done.get();
    EXPECT_EQ(output.code, 0) << output.out;
    return output.out;
  };
  write_file(weir_.folder() + "/postinst", read_file(source_dir() + "/packaging/postinst"));
  provoke("@upgrade");
  Connection client(weir_.conninfo());
  EXPECT_EQ(install("false"), "");
  EXPECT_TRUE(install("true").starts_with("upgraded from"));
  notifications();
  expect_notification("WATCHDOG=1");
  weir_.set("no_such_parameter", "1");
  EXPECT_TRUE(contains(install("true"), "The earlier pgweir is still running"));
  client.must("SELECT 1");
  Connection(weir_.conninfo()).must("SELECT 1");
  stop(service);
}

TEST_F(SystemdTest, commands_inherit_neither_variables_nor_sockets) {
  const UniqueFd tcp = bind_port();
  ASSERT_EQ(::listen(tcp.get(), 8), 0);
  weir_.set("admin_users", "'app'");
  weir_.set("failover_command", "'{ env; ls -l /proc/self/fd; echo END; } > seen'");
  ChildProcess service = start("pgweir -n -f pgweir.conf", {tcp.get()});
  ASSERT_TRUE(expect_notification("READY=1"));
  const auto soon = [this](const std::string& what, const std::function<bool()>& condition) {
    expect_soon(what, [&] {
      notifications();
      return condition();
    });
  };
  soon("node 2", [&] {
    return weir_.logged(std::to_string(cluster_.port(2)) + ") is up") &&
           weir_.logged("is the primary");
  });
  Connection(weir_.conninfo("app", "pgweir")).must("DETACH NODE 2");
  std::string seen;
  soon("the command",
       [&] { return contains(seen = read_file(weir_.folder() + "/seen"), "END\n"); });
  for (const char* word : {"NOTIFY_SOCKET", "LISTEN_", "WATCHDOG_", "socket:"})
    EXPECT_FALSE(contains(seen, word)) << word;
  stop(service);
}

} // namespace
} // namespace weir::test
