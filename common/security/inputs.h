// Everything that loading a configuration takes from outside the process: files, directory
// listings, host addresses and the key passphrase. The parent records them, and the other processes
// replay the record. So all of them load the same settings, whatever happens to the files
// meanwhile.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/auth/ip_network.h"
#include "common/base/result.h"
#include "common/config/loader.h"

namespace weir::security {

class Inputs {
public:
  // Fetches each input on first use, and records it.
  Inputs() = default;
  // Answers from the result of record() alone, without I/O.
  static Inputs replay(std::string_view record);
  std::string record() const;
  // From now on, inputs that the record lacks are fetched.
  void allow_fetching() { replaying_ = false; }

  Result<std::string> file(const std::string& path);
  // The files that file() has read: their contents by path.
  std::map<std::string, std::string> files() const;
  // The next use of the file reads it again.
  void forget_file(const std::string& path);
  // file() as a function. It must not outlive this object.
  config::ReadFile reader();
  // An environment variable; empty if it is not set.
  Result<std::string> variable(const std::string& name);
  // False if the file exists or might exist.
  bool is_missing(const std::string& path);
  // By PostgreSQL's rule for keys: no access for others, and read access for the group only if root
  // owns the file.
  bool has_unsafe_permissions(const std::string& path);
  // Sorted file names.
  Result<std::vector<std::string>> directory(const std::string& path);
  Result<std::vector<IpNetwork>> networks(const std::string& name);

  void set_passphrase(std::string passphrase);
  std::optional<std::string> passphrase() const;
  // Parameters from SET on the admin console.
  void set_console_settings(const config::SettingPairs& settings);
  config::SettingPairs console_settings() const;
  // What backend_discovery has found, as config::discovered_text().
  void set_discovered(std::string text);
  std::string discovered() const;

private:
  Result<std::string> fetch(const std::string& key,
                            const std::function<Result<std::string>()>& get);
  bool fetch_flag(const std::string& key, const std::function<bool()>& get);

  std::map<std::string, Result<std::string>> values_;
  bool replaying_ = false;
};

} // namespace weir::security
