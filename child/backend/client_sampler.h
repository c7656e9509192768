// Samples the primary's WAL position while no health check can log in. The first child that needs a
// sample takes them for all, on a service connection with the login of one of its clients.
#pragma once

#include "child/backend/service_client.h"
#include "common/shmem/views/flush_history.h"

namespace weir::child {

class ClientSampler {
public:
  explicit ClientSampler(const BackendServices& services);

  // Soon: no read waits for it, so it may be dropped if there has been a recent one.
  enum class Urgency : std::uint8_t { Now, Soon };
  // Does nothing while health has a login.
  void request(Urgency urgency, const BackendKey& key, const std::optional<auth::Secret>& secret);
  // Call when this child is woken.
  void serve_requests();

private:
  bool is_sampling_child() const;
  void resign();
  void on_answer(const Result<QueryRows>& rows);
  void on_failure(std::string_view cause);

  const BackendServices& services_;
  shmem::PrimarySamples& samples_;
  shmem::CommitFinder commits_;
  std::optional<ServiceQuery> query_; // while this child samples
  std::int64_t sent_at_us_ = 0;
  std::int64_t pause_us_ = 0; // after the last failure
  bool running_ = false;
  CallbackGuard guard_;
};

} // namespace weir::child
