// The commands that copy a proxy's configuration to other machines, and that edit its nodes.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/config.h"
#include "tools/deploy/bundle.h"
#include "tools/deploy/file_changes.h"
#include "tools/rejoin/options.h"

namespace weir::deploy {

struct Options {
  std::string config_file = std::string(kPackageDirectory) + "/pgweir.conf";
  std::string directory = kPackageDirectory; // of install
  bool for_server = false;
  std::optional<std::size_t> member;
  rejoin::Options server; // of prepare: which one, and where rejoin.conf goes
  bool restart = false;
  bool rejoin_at_start = false;
  bool auto_rejoin = false;
  bool dry_run = false;
  bool overwrite = false;
  bool force = false;
  bool apply = false;
  bool undo = false;
  // Of uninstall: a connection string, or VERSION/NAME with for_server. Of take-over: a unit.
  std::string target;
  std::string node; // HOST[:PORT]
  std::size_t node_id = 0;
};

bool is_setup_command(std::string_view word);
// `arguments` begin with that word. Returns the exit status.
int run_setup_command(const std::vector<std::string>& arguments);

// proxy_files.cc
Status export_files(const Options& options);
Status install_files(const Options& options, const Bundle& bundle);
// prepare_server.cc
Status prepare_server(const Options& options, const Bundle& bundle);
// A condition on pg_stat_activity. A running pgweir checks each server every second, whereas the
// service connections of a lost machine stay idle for hours.
inline constexpr const char* kIsLiveSession =
    "datid IS NOT NULL AND (application_name = 'pgweir service' AND state_change < now() - interval '10 s') IS NOT TRUE";
// uninstall_cluster.cc
Status uninstall_from_cluster(const Options& options);
void say_uninstall_result(const Options& options, bool plan_is_empty);
// uninstall_server.cc
Status uninstall_from_server(const Options& options);
// take_over.cc
Status take_over(const Options& options);
// node_list.cc
Status add_node(const Options& options);
Status remove_node(const Options& options);
Status replace_member(const Options& options);
// The text of the status file. Empty if there is none.
std::string stored_status(const config::Config& config);

} // namespace weir::deploy
