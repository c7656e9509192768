#include "test/session/virtual_network.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>

#include "common/base/check.h"

namespace weir::test {
namespace {

SSL_CTX* new_server_context(const Identity& identity, const std::string& folder) {
  const std::string file = folder + "/relay.pem";
  write_file(file, identity.certificate + identity.key);
  SSL_CTX* context = SSL_CTX_new(TLS_server_method());
  WEIR_CHECK(SSL_CTX_use_certificate_chain_file(context, file.c_str()) == 1);
  WEIR_CHECK(SSL_CTX_use_PrivateKey_file(context, file.c_str(), SSL_FILETYPE_PEM) == 1);
  return context;
}

bool has_statement(const Crossing& crossing) {
  const char tag = crossing.message.tag;
  return crossing.direction == Direction::ToServer && (tag == 'Q' || tag == 'P');
}

std::string summary(const Crossing& crossing) {
  constexpr std::size_t kWidth = 110;
  if (crossing.direction == Direction::ToProxy) return outline({crossing.message});
  if (crossing.message.tag == '\0') return "startup";
  std::string text(1, crossing.message.tag);
  if (has_statement(crossing)) text += ' ' + crossing.message.body.substr(0, kWidth);
  std::ranges::replace_if(
      text, [](char c) { return c < ' '; }, ' ');
  return text;
}

} // namespace

VirtualNetwork::VirtualNetwork(const VirtualClock& clock, RealServers& servers,
                               const std::string& folder, const Identity* identity)
    : clock_(clock), servers_(servers) {
  if (identity != nullptr) tls_.reset(new_server_context(*identity, folder));
  for (int id = 0; id < kNodes; ++id) {
    Node& node = at(id);
    node.address = {tls_ ? "" : folder, reserve_port()};
    node.route = {.node = id, .tls = tls_.get()};
    node.listener = listen_at(node.address);
  }
}

void VirtualNetwork::stop(int node, Time duration) {
  at(node).listener.reset();
  at(node).starts_at = clock_.now() + duration;
  for (Link& link : links_) {
    if (link.node() == node) link.cut();
  }
}

bool VirtualNetwork::collect(Opener opener) {
  links_.remove_if([](const Link& link) { return link.has_ended(); });
  std::vector<pollfd> sockets;
  sockets.reserve(2 * links_.size() + nodes_.size());
  for (const Link& link : links_) std::ranges::copy(link.interest(), std::back_inserter(sockets));
  for (const Node& node : nodes_) sockets.push_back({node.listener.get(), POLLIN, 0});
  if (::poll(sockets.data(), sockets.size(), 0) == 0) return false;

  const pollfd* next = sockets.data();
  const auto is_ready = [&next] { return (next++)->revents != 0; };
  for (Link& link : links_) {
    if (is_ready()) link.read_proxy();
    if (is_ready()) link.read_server();
  }
  for (Node& node : nodes_) {
    if (!is_ready()) continue;
    pollfd waiting{node.listener.get(), POLLIN, 0};
    while (::poll(&waiting, 1, 0) > 0) {
      links_.emplace_back(clock_, servers_, node.route, opener,
                          UniqueFd(::accept4(waiting.fd, nullptr, nullptr, SOCK_CLOEXEC)));
    }
  }
  return true;
}

Time VirtualNetwork::next_event() const {
  Time next = kNever;
  for (const Link& link : links_) next = std::min(next, link.next_delivery());
  for (const Node& node : nodes_) next = std::min(next, node.starts_at);
  return next;
}

void VirtualNetwork::deliver() {
  if (next_event() > clock_.now()) return;
  for (Node& node : nodes_) {
    if (node.starts_at > clock_.now()) continue;
    node.starts_at = kNever;
    node.listener = listen_at(node.address);
  }
  for (Link& link : links_) {
    if (link.next_delivery() > clock_.now()) continue;
    link.deliver(std::bind_front(&VirtualNetwork::on_message, this));
    link.await_replies();
    const std::uint32_t canceled = link.take_canceled_pid();
    // A cancel request or the end of a transaction can unblock another link.
    for (Link& other : links_) {
      if (canceled != 0 && other.pid() == canceled) other.on_canceled();
      if (link.opener() == Opener::Child) other.await_replies();
    }
  }
}

void VirtualNetwork::on_message(Link& link, Direction direction, const Message& message) {
  if (link.opener() != Opener::Child) return;
  trace_.push_back({clock_.now(), link.node(), link.pid(), direction, message});
  if (observer_) observer_(link, direction, message);
}

std::vector<int> VirtualNetwork::nodes_of(std::string_view mark) const {
  std::vector<int> nodes;
  for (const Crossing& crossing : trace_) {
    if (has_statement(crossing) && crossing.message.body.find(mark) != std::string::npos)
      nodes.push_back(crossing.node);
  }
  return nodes;
}

std::string VirtualNetwork::trace() const {
  std::string text;
  for (const Crossing& crossing : trace_) {
    const bool is_to_server = crossing.direction == Direction::ToServer;
    if (!is_to_server && crossing.message.tag == 'S') continue;
    text += fmt::format(
        "{:.4f} {} node {} [{}] {}\n", std::chrono::duration<double>(crossing.time).count(),
        is_to_server ? "to  " : "from", crossing.node, crossing.pid, summary(crossing));
  }
  return text;
}

} // namespace weir::test
