// The commands that copy a proxy's configuration to other machines, and that edit its nodes.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/rejoin/options.h"
#include "cli/setup/bundle.h"
#include "cli/setup/file_changes.h"

namespace weir::setup {

struct Options {
  std::string config_file = std::string(kPackageDirectory) + "/pgweir.conf";
  std::string directory = kPackageDirectory; // of install
  bool for_server = false;
  std::optional<std::size_t> member;
  rejoin::Options server; // of prepare: which one, and where rejoin.conf goes
  bool restart = false;
  bool dry_run = false;
  bool overwrite = false;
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
// node_list.cc
Status add_node(const Options& options);
Status remove_node(const Options& options);

} // namespace weir::setup
