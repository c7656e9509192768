// Everything between pgweir and the servers: an address for each node, and the Links that pgweir
// has opened to it.
#pragma once

#include <array>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "test/session/link.h"
#include "test/support/certificates.h"

namespace weir::test {

// A message on a connection of a child.
struct Crossing {
  Time time;
  int node;
  std::uint32_t pid;
  Direction direction;
  Message message;
};

class VirtualNetwork {
public:
  // Unix sockets in `folder`. With an identity, TCP ports that accept TLS instead.
  VirtualNetwork(const VirtualClock& clock, RealServers& servers, const std::string& folder,
                 const Identity* identity);

  const Address& address(int node) const { return at(node).address; }
  std::list<Link>& links() { return links_; }

  // In each direction.
  void set_delay(int node, Time delay) { at(node).route.delay = delay; }
  // Cuts the node's links, and refuses new ones for that time.
  void stop(int node, Time duration);
  // The node accepts connections, but no message passes for that time.
  void freeze(int node, Time duration) { at(node).route.frozen_until = clock_.now() + duration; }
  // For the messages of children only. An empty function removes it.
  void observe(Link::Observer observer) { observer_ = std::move(observer); }

  // The node of each query string or Parse message that contains `mark`, in order.
  std::vector<int> nodes_of(std::string_view mark) const;
  // One line for each message.
  std::string trace() const;
  void clear_trace() { trace_.clear(); }

  // For Stage. Takes what has been sent; new links belong to `opener`. False if there was nothing.
  bool collect(Opener opener);
  Time next_event() const;
  void deliver();

private:
  struct Node {
    Address address;
    Route route;
    UniqueFd listener;
    Time starts_at = kNever; // while it is stopped
  };

  Node& at(int node) { return nodes_.at(static_cast<std::size_t>(node)); }
  const Node& at(int node) const { return nodes_.at(static_cast<std::size_t>(node)); }
  void on_message(Link& link, Direction direction, const Message& message);

  const VirtualClock& clock_;
  RealServers& servers_;
  std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> tls_{nullptr, SSL_CTX_free};
  std::array<Node, kNodes> nodes_;
  std::list<Link> links_;
  Link::Observer observer_;
  std::vector<Crossing> trace_;
};

} // namespace weir::test
