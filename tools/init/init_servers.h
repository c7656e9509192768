// How "pgweir init" connects to the primary, and finds its standbys.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/security/memory_file.h"
#include "tools/init/init_files.h"
#include "tools/setup_connection.h"

namespace weir::tools {

// The user's connection string. It may list several hosts, of which one is the primary. It may have
// sslrootcert=system with every version of libpq.
class InitConninfo {
public:
  static Result<InitConninfo> create(std::string text);

  // To the primary, unless the libpq keywords in `changes` name another server.
  SetupConnection connect(std::map<std::string, std::string> changes = {}) const;
  // Empty unless there are several.
  const std::vector<InitNode>& listed_hosts() const { return listed_hosts_; }
  // The settings with which pgweir connects as `primary` did.
  InitTls tls_of(const SetupConnection& primary) const;

private:
  std::string text_;
  std::vector<InitNode> listed_hosts_;
  std::optional<security::MemoryFile> system_authorities_;
};

// The primary, followed by the other listed hosts. Without a list, followed by the standbys in
// pg_stat_replication, if the role may see them.
std::vector<InitNode> find_nodes(const InitConninfo& conninfo, const SetupConnection& primary);

} // namespace weir::tools
