#include "common/base/io/host_lookup.h"

#include <ares.h>
#include <netdb.h>
#include <strings.h>
#include <sys/socket.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <fstream>
#include <iterator>
#include <sstream>
#include <utility>

#include "common/base/address.h"
#include "common/base/sqlstate.h"

namespace weir {
namespace {

constexpr int kQueryTimeoutMs = 2000; // for the first try; the default of c-ares 1.18 is 5 s
constexpr int kQueryTries = 2;

// c-ares would send numeric forms such as "127.1" to a name server.
Addresses parse_numeric_host(const std::string& host) {
  if (host == "*") return {}; // glibc would take it for the loopback addresses
  return numeric_addresses(find_addresses(host.c_str(), 0, AI_NUMERICHOST).first.get());
}

// Empty if a name server has to be queried. c-ares 1.34 would merge lines of the hosts file that
// share an alias, and so return the addresses of other machines.
Addresses local_addresses(const std::string& host) {
  if (Addresses numeric = parse_numeric_host(host); !numeric.empty()) return numeric;
  std::ifstream hosts(_PATH_HOSTS);
  return addresses_in_hosts_file(hosts, host);
}

Result<Addresses> lookup_failure(int status) {
  return fail(make_error(sqlstate::kConnectionFailure, ares_strerror(status)));
}

} // namespace

Addresses addresses_in_hosts_file(std::istream& file, const std::string& host) {
  Addresses addresses;
  for (std::string line; std::getline(file, line);) {
    std::istringstream words(line.substr(0, line.find('#')));
    std::string address;
    words >> address;
    for (std::string name; words >> name;) {
      if (strcasecmp(name.c_str(), host.c_str()) != 0) continue;
      for (std::string& valid : parse_numeric_host(address)) addresses.push_back(std::move(valid));
      break;
    }
  }
  return addresses;
}

std::vector<std::string> search_names(std::istream& resolv_conf, const std::string& host) {
  if (host.ends_with('.')) return {host};
  constexpr std::string_view kNdots = "ndots:";
  std::vector<std::string> domains;
  int ndots = 1;
  for (std::string line; std::getline(resolv_conf, line);) {
    std::istringstream words(line.substr(0, line.find_first_of("#;")));
    std::string keyword;
    words >> keyword;
    const std::vector<std::string> values(std::istream_iterator<std::string>(words), {});
    if (keyword == "search" || keyword == "domain") domains = values;
    for (const std::string& value : values) {
      if (keyword == "options" && value.starts_with(kNdots))
        std::from_chars(value.data() + kNdots.size(), value.data() + value.size(), ndots);
    }
  }
  std::vector<std::string> names;
  for (const std::string& domain : domains) {
    if (domain != ".")
      names.push_back((host + '.').append(domain) + (domain.ends_with('.') ? "" : "."));
  }
  names.insert(std::ranges::count(host, '.') >= ndots ? names.begin() : names.end(), host + '.');
  return names;
}

HostLookup::HostLookup(EventLoop& loop, const std::string& host, Done done, std::string resolv_conf)
    : loop_(loop), host_(host), resolv_conf_(std::move(resolv_conf)), done_(std::move(done)) {
  timer_.set(loop, [this] {
    if (!result_) return process(ARES_SOCKET_BAD, ARES_SOCKET_BAD);
    if (!*result_ && query_next_name()) return arm_timer();
    sockets_.clear();
    done_(*result_);
  });
  if (Addresses local = local_addresses(host); !local.empty())
    result_ = std::move(local);
  else
    start();
  arm_timer();
}

// c-ares calls back while it closes the channel, so the other members must still exist.
HostLookup::~HostLookup() {
  sockets_.clear();
  if (channel_ != nullptr) ares_destroy(channel_);
}

// ares_library_init() is needed only on Windows and Android.
void HostLookup::start() {
  std::string dns_only = "b";
  ares_options options{};
  options.lookups = dns_only.data();
  options.resolvconf_path = resolv_conf_.data();
  options.timeout = kQueryTimeoutMs;
  options.tries = kQueryTries;
  options.sock_state_cb_data = this;
  options.sock_state_cb = [](void* self, ares_socket_t fd, int read, int write) {
    static_cast<HostLookup*>(self)->watch(fd, read != 0, write != 0);
  };
  const int status = ares_init_options(&channel_, &options,
                                       ARES_OPT_LOOKUPS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES |
                                           ARES_OPT_SOCK_STATE_CB |
                                           (resolv_conf_.empty() ? 0 : ARES_OPT_RESOLVCONF));
  if (status != ARES_SUCCESS) {
    result_ = lookup_failure(status);
    return;
  }
  query(host_);
}

// c-ares ends its search at a domain whose name server answers SERVFAIL, and glibc goes on. So
// after that answer, the names are queried one by one. Returns false if the result is final.
bool HostLookup::query_next_name() {
  // Version 1.18 reports SERVFAIL as a refused connection.
  const bool server_failed = status_ == ARES_ESERVFAIL || status_ == ARES_ECONNREFUSED;
  if (server_failed && !untried_) {
    std::ifstream file(resolv_conf_.empty() ? "/etc/resolv.conf" : resolv_conf_);
    untried_ = search_names(file, host_);
    if (untried_->size() == 1) return false; // there is no search domain
  }
  if (!untried_ || untried_->empty() || status_ == ARES_ETIMEOUT) return false;
  result_.reset();
  query(untried_->front());
  untried_->erase(untried_->begin());
  return true;
}

void HostLookup::query(const std::string& name) {
  ares_addrinfo_hints hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  ares_getaddrinfo(channel_, name.c_str(), nullptr, &hints, &HostLookup::on_answer, this);
}

void HostLookup::watch(int fd, bool read, bool write) {
  if (auto old = sockets_.extract(fd)) { // its callback may be running
    old.mapped()->readable.release();
    old.mapped()->writable.release();
    loop_.destroy_later(std::move(old.mapped()));
  }
  if (!read && !write) return;
  Socket& socket = *(sockets_[fd] = std::make_unique<Socket>());
  if (read) socket.readable.watch_read(loop_, fd, [this, fd] { process(fd, ARES_SOCKET_BAD); });
  if (write) socket.writable.watch_write(loop_, fd, [this, fd] { process(ARES_SOCKET_BAD, fd); });
}

void HostLookup::process(int readable, int writable) {
  ares_process_fd(channel_, readable, writable);
  arm_timer();
}

void HostLookup::arm_timer() {
  if (result_) return timer_.arm(Milliseconds::zero());
  timeval longest{1, 0};
  timeval buffer{};
  const timeval* left = ares_timeout(channel_, &longest, &buffer);
  timer_.arm(std::chrono::seconds(left->tv_sec) + std::chrono::microseconds(left->tv_usec));
}

void HostLookup::on_answer(void* self, int status, int /*timeouts*/, ares_addrinfo* info) noexcept {
  const std::unique_ptr<ares_addrinfo, decltype(&ares_freeaddrinfo)> owned(info,
                                                                           &ares_freeaddrinfo);
  Addresses addresses;
  if (status == ARES_SUCCESS && info != nullptr) addresses = numeric_addresses(info->nodes);
  HostLookup& lookup = *static_cast<HostLookup*>(self);
  lookup.status_ = status;
  if (!addresses.empty()) {
    lookup.result_ = std::move(addresses);
  } else if (lookup.untried_) {
    lookup.result_ = lookup_failure(ARES_ESERVFAIL); // that server may have the name
  } else {
    lookup.result_ = lookup_failure(status == ARES_SUCCESS ? ARES_ENODATA : status);
  }
}

} // namespace weir
