// Socket addresses from the C library. An event loop looks names up with HostResolver instead.
#pragma once

#include <arpa/inet.h>
#include <netdb.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir {

inline bool is_ip_literal(const std::string& host) {
  in6_addr address{};
  return inet_pton(AF_INET, host.c_str(), &address) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

struct FoundAddresses {
  std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> first;
  int error; // for gai_strerror(); 0 on success
};

// getaddrinfo() for TCP. It blocks unless `flags` has AI_NUMERICHOST.
inline FoundAddresses find_addresses(const char* host, int port, int flags = 0) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* first = nullptr;
  const int error = getaddrinfo(host, std::to_string(port).c_str(), &hints, &first);
  return {{first, &freeaddrinfo}, error};
}

// The addresses in a list from getaddrinfo() or from c-ares, as text.
template <typename Node> std::vector<std::string> numeric_addresses(const Node* first) {
  std::vector<std::string> addresses;
  for (const Node* node = first; node != nullptr; node = node->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(node->ai_addr, node->ai_addrlen, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0)
      addresses.emplace_back(text.data());
  }
  return addresses;
}

// Names are a shell's words: letters, digits and . : - _ % alone.
inline bool is_host(std::string_view name) {
  return !name.empty() && name.front() != '-' && std::all_of(name.begin(), name.end(), [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view(".:-_%").find(c) != std::string_view::npos;
  });
}

} // namespace weir
