#include "monitor/monitor_main.h"

#include <csignal>

#include "common/base/log.h"
#include "common/config/log_settings.h"
#include "common/security/reload.h"
#include "monitor/http_server.h"
#include "monitor/metrics.h"
#include "monitor/status.h"

namespace weir::monitor {
namespace {

class Monitor {
public:
  explicit Monitor(process::RoleContext& context)
      : context_(context), reader_(*context.mapping),
        server_(loop_, std::bind_front(&Monitor::answer, this)) {}

  int run() {
    on_hup_.watch(loop_, SIGHUP, [this] { reload(); });
    if (context_.mapping->status().config_generation != context_.config_generation) reload();
    for (process::ListenSocket& socket : *context_.http_sockets)
      server_.listen(socket.fd.release());
    tick_.set(loop_, [this] { tick(); });
    tick();
    loop_.run();
    return 0;
  }

private:
  void reload() {
    const auto reloaded = security::reload(*context_.reloads, *context_.config, *context_.security);
    if (!reloaded) return log::error("reload failed: {}", reloaded.error().one_line());
    context_.config = reloaded->config;
    log::configure(config::log_settings(*context_.config));
  }

  void tick() {
    tick_.arm(std::chrono::seconds(1));
    ++context_.mapping->status().http_beat;
    history_.record(reader_.read_cluster(*context_.config), epoch_seconds(wall_now()));
  }

  HttpReply answer(std::string_view path, std::string_view accept) {
    const config::Config& config = *context_.config;
    if (path == "/") return {HTTP_OK, std::string(status_page_html()), "text/html; charset=utf-8"};
    if (path == "/status.json")
      return {HTTP_OK, history_.json(reader_.read_all(config)), "application/json"};
    if (path == "/healthz") return {HTTP_OK, "ok\n"};
    if (path == "/readyz") {
      const std::string reason(reader_.read_cluster(config).not_ready);
      return reason.empty() ? HttpReply{HTTP_OK, "ok\n"}
                            : HttpReply{HTTP_SERVUNAVAIL, reason + '\n'};
    }
    if (path != "/metrics") return {HTTP_NOTFOUND, "not found\n"};
    if (accept.find("application/openmetrics-text") != accept.npos)
      return {HTTP_OK, metrics_text(reader_.read_all(config), MetricsFormat::OpenMetrics),
              "application/openmetrics-text; version=1.0.0; charset=utf-8"};
    return {HTTP_OK, metrics_text(reader_.read_all(config), MetricsFormat::Prometheus),
            "text/plain; version=0.0.4; charset=utf-8"};
  }

  process::RoleContext& context_;
  EventLoop loop_;
  SnapshotReader reader_;
  StatusHistory history_;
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
