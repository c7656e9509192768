#include "monitor/monitor_main.h"

#include <csignal>

#include "common/base/io/files.h"
#include "common/base/log.h"
#include "common/config/loader.h"
#include "common/config/log_settings.h"
#include "common/security/reload.h"
#include "common/security/reload_channel.h"
#include "monitor/event_file.h"
#include "monitor/http_server.h"
#include "monitor/metrics.h"
#include "monitor/observer.h"
#include "monitor/statements_api.h"
#include "monitor/status_api.h"

namespace weir {
std::string_view status_page_html(); // status_page.html, embedded by the build
}

namespace weir::monitor {
namespace {

class Monitor {
public:
  explicit Monitor(process::RoleContext& context)
      : context_(context), observer_(context),
        server_(loop_, std::bind_front(&Monitor::answer, this)) {}

  int run() {
    on_hup_.watch(loop_, SIGHUP, [this] { reload(); });
    if (context_.mapping->status().config_generation != context_.config_generation) reload();
    for (process::ListenSocket& socket : *context_.http_sockets)
      server_.listen(socket.fd.release());
    tick_.set(loop_, [this] { tick(); });
    restore_events();
    tick();
    loop_.run();
    return 0;
  }

private:
  void reload() {
    const auto reloaded = security::reload(*context_.reloads, *context_.config, *context_.security);
    if (!reloaded) return log::error("reload failed: {}", reloaded.error().one_line());
    context_.config = reloaded->config;
    context_.security = reloaded->security;
    log::configure(config::log_settings(*context_.config));
    observer_.read_certificates();
  }

  // Merging the children's tables takes milliseconds, so all requests of one second share a report.
  const admin::StatementReport& statement_report() {
    if (!statement_report_) {
      statement_report_ = admin::read_statement_report(
          *context_.mapping, static_cast<std::size_t>(context_.config->track_statements_max));
    }
    return *statement_report_;
  }

  void tick() {
    tick_.arm(std::chrono::seconds(1));
    ++context_.mapping->status().http_beat;
    statement_report_.reset();
    observer_.tick();
    if (observer_.history().events() == stored_events_) return;
    stored_events_ = observer_.history().events();
    if (const std::error_code error =
            replace_file(events_path(), event_file_text(stored_events_), {.durable = false}))
      log::print(log::Level::Debug1, {}, "could not store the events: {}", error.message());
  }

  std::string events_path() const {
    return context_.config->resolve_path(context_.config->work_dir) + "/pgweir_events";
  }

  void restore_events() {
    stored_events_ =
        parse_event_file(config::read_file(events_path()).value_or(""), History::kEvents);
    std::deque<Event> events = stored_events_;
    const std::int64_t started_at = context_.mapping->status().started_at;
    if (!events.empty() && events.front().time <= started_at)
      events.push_front({started_at, "pgweir has started"});
    observer_.history().set_events(std::move(events));
  }

  HttpReply answer(std::string_view host, std::string_view path, std::string_view accept) {
    const config::Config& config = *context_.config;
    constexpr int kForbidden = 403;
    if (!is_allowed_host(host, config.http_allowed_hosts))
      return {kForbidden,
              "this host name is not in http_allowed_hosts; add it there, or use an IP address\n"};
    if (path == "/") return {HTTP_OK, std::string(status_page_html()), "text/html; charset=utf-8"};
    if (path == "/api/v1/status")
      return {HTTP_OK, status_api(observer_.details(), statements_api(statement_report(), config)),
              "application/json"};
    if (path == "/healthz") return {HTTP_OK, "ok\n"};
    if (path == "/readyz") {
      const std::string reason(observer_.summary().not_ready);
      return reason.empty() ? HttpReply{HTTP_OK, "ok\n"}
                            : HttpReply{HTTP_SERVUNAVAIL, reason + '\n'};
    }
    if (path != "/metrics") return {HTTP_NOTFOUND, "not found\n"};
    if (accept.find("application/openmetrics-text") != accept.npos)
      return {HTTP_OK, metrics_text(observer_.details(), MetricsFormat::OpenMetrics),
              "application/openmetrics-text; version=1.0.0; charset=utf-8"};
    return {HTTP_OK, metrics_text(observer_.details(), MetricsFormat::Prometheus),
            "text/plain; version=0.0.4; charset=utf-8"};
  }

  process::RoleContext& context_;
  EventLoop loop_;
  Observer observer_;
  std::optional<admin::StatementReport> statement_report_;
  std::deque<Event> stored_events_;
  HttpServer server_;
  SignalEvent on_hup_;
  Timer tick_;
};

} // namespace

int monitor_main(process::RoleContext& context) {
  log::set_process_name("http");
  std::signal(SIGPIPE, SIG_IGN);
  return Monitor(context).run();
}

} // namespace weir::monitor
