// The pgweir under comparison, started from one of the kinds of file that users have. A relay cuts
// its streams on both sides.
#pragma once

#include <array>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>

#include "test/support/stream_cutter.h"

namespace weir::compare {

// Init is the file of every test. The others name only the servers, ports, paths and weights, so
// they show what pgweir does by default.
enum class File { Init, Plain, PlainWithoutCheckUser, Pgpool, PgBouncer };

struct NamedFile {
  File file;
  std::string_view name;
};
inline constexpr std::array<NamedFile, 5> kFiles{{{File::Init, "init"},
                                                  {File::Plain, "plain"},
                                                  {File::PlainWithoutCheckUser, "no_check_user"},
                                                  {File::Pgpool, "pgpool"},
                                                  {File::PgBouncer, "pgbouncer"}}};

class Proxy {
public:
  // `settings` are added to the file. `seed` decides where the streams are cut. Throws if pgweir
  // does not start.
  Proxy(const test::Cluster& cluster, File file, test::Settings settings, std::uint64_t seed);

  std::string conninfo(const std::string& user, const std::string& database) const;
  std::string log_file() const { return pgweir_->folder() + "/log"; }

private:
  void start_minimal(File file, test::Settings settings);

  std::list<test::StreamCutter> nodes_;
  std::unique_ptr<test::Pgweir> pgweir_;
  std::unique_ptr<test::StreamCutter> front_;
};

} // namespace weir::compare
