#include "test/session/in_process_proxy.h"

#include <algorithm>
#include <stdexcept>

#include "budget/budget_main.h"
#include "child/worker.h"
#include "common/admin/event_report.h"
#include "common/base/invariant.h"
#include "health/health_main.h"
#include "parent/reloader.h"

namespace weir::test {
namespace {

using process::RoleContext;

template <typename T> void require(const Result<T>& result) {
  if (!result) throw std::runtime_error(result.error().one_line());
}

} // namespace

InProcessProxy::InProcessProxy(const std::string& config_file) {
  load(config_file);
  start_parent();
  start(health::make_health(context_), Opener::OtherRole);
  start(budget::make_budget(context_), Opener::OtherRole);
  for (int slot = 0; slot < context_.config->num_init_children; ++slot) {
    RoleContext& context = child_contexts_.emplace_back(context_);
    context.slot = slot;
    context.balancing_seed = slot + 1;
    start(std::make_unique<child::Worker>(context), Opener::Child);
  }
}

InProcessProxy::~InProcessProxy() {
  roles_.clear();
  count_violations_in(nullptr);
  sockets_.unlink_files();
}

void InProcessProxy::load(const std::string& config_file) {
  security::Inputs inputs;
  const config::LoadOutcome loaded = config::load_with({config_file, {}, {}}, inputs.reader());
  if (loaded.config == nullptr) throw std::runtime_error(loaded.errors.front().message);
  const auto accepted = parent::accept_config(loaded.config, inputs, "", nullptr);
  require(accepted);
  context_.config = accepted->config;
  context_.security = accepted->security;
  require(shared_.create(context_, inputs));
  count_violations_in(&context_.mapping->status().events.internal_errors);
  credentials_ = {accepted->security, accepted->libpq_tls, security::TokenSource::of(context_)};
  security::export_libpq_environment(*context_.security);
  require(sockets_.open(*context_.config));
  context_.sockets = &sockets_.sockets();
}

void InProcessProxy::start_parent() {
  cluster_ = std::make_unique<cluster::ClusterController>(
      cluster::ClusterHost{.loop = parent_loop_,
                           .mapping = *context_.mapping,
                           .ledger = *context_.ledger,
                           .health = context_.wakes->at(RoleContext::kHealthWake),
                           .watchdog = context_.wakes->at(RoleContext::kWatchdogWake),
                           .config = context_.config,
                           .credentials = credentials_,
                           .member = context_.pgweir_id,
                           .wake_children = [this] { context_.wake_children(); },
                           .holds_failover = [] { return false; },
                           .update_soon = [this] { update_soon_.arm(Time::zero()); }});
  update_soon_.set(parent_loop_, [this] { cluster_->update(); });
  cluster_->start(/*discard_status=*/true);
  on_wake_.watch_read(parent_loop_, context_.wakes->at(RoleContext::kParentWake).fd(),
                      [this] { on_wake(); });
  tick_.set(parent_loop_, [this] {
    tick_.arm(std::chrono::seconds(1));
    cluster_->tick();
    cluster_->update();
  });
  tick_.arm(std::chrono::seconds(1));
  loops_[Opener::OtherRole].push_back(&parent_loop_);
}

void InProcessProxy::on_wake() {
  context_.wakes->at(RoleContext::kParentWake).drain();
  for (int node = 0; node < shmem::kMaxNodes; ++node) {
    auto& is_used = context_.mapping->status().newly_used[static_cast<std::size_t>(node)];
    if (is_used.exchange(false)) cluster_->nodes().seen(node);
  }
  cluster_->update();
}

void InProcessProxy::start(std::unique_ptr<process::Role> role, Opener opener) {
  require(role->start());
  loops_[opener].push_back(&role->loop());
  roles_.push_back(std::move(role));
}

bool InProcessProxy::is_healthy() const {
  const shmem::NodeView& view = cluster_->nodes().view();
  return view.primary == 0 &&
         std::ranges::all_of(std::span(view.nodes).first(view.size()), &shmem::Node::usable);
}

std::string InProcessProxy::take_events() {
  shmem::EventTotals counts = shmem::totals_of(context_.mapping->status().events);
  const shmem::EventTotals before = std::exchange(events_taken_, counts);
  counts.opened -= before.opened;
  counts.internal_errors -= before.internal_errors;
  std::ranges::transform(counts.closed, before.closed, counts.closed.begin(), std::minus());
  std::ranges::transform(counts.retried, before.retried, counts.retried.begin(), std::minus());
  std::ranges::transform(counts.pinned, before.pinned, counts.pinned.begin(), std::minus());
  return admin::summarize_events(counts);
}

} // namespace weir::test
