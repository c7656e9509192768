#include "tools/rejoin/kept_files.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <ctime>

#include "tools/rejoin/data_names.h"
#include "tools/rejoin/report.h"

namespace weir::rejoin {

fs::path keeping_place(const fs::path& data_directory, const fs::path& keep_in) {
  if (!keep_in.empty()) return keep_in;
  const fs::path parent = data_directory.parent_path();
  const char* home = std::getenv("HOME");
  const bool home_is_outside = home != nullptr && !is_within(home, data_directory);
  return ::eaccess(parent.c_str(), W_OK) != 0 && home_is_outside ? home : parent;
}

fs::path kept_name(const fs::path& data_directory, const fs::path& keep_in, const char* kind) {
  std::array<char, 32> date{};
  const std::time_t now = std::time(nullptr);
  std::tm fields{};
  std::strftime(date.data(), date.size(), "%Y%m%d-%H%M%S", ::localtime_r(&now, &fields));
  const std::string name =
      keeping_place(data_directory, keep_in) /
      fmt::format("{}.{}.{}", data_directory.filename().string(), kind, date.data());
  fs::path unused = name;
  for (int number = 2; fs::exists(unused); ++number) unused = fmt::format("{}-{}", name, number);
  return unused;
}

Status check_keeping_place(const fs::path& data_directory, const fs::path& place) {
  const auto contains_place = [&](std::string_view name) {
    return is_within(fs::weakly_canonical(place), data_directory / name);
  };
  if (::eaccess(place.c_str(), W_OK | X_OK) == 0 &&
      std::ranges::none_of(kDataEntries, contains_place))
    return {};
  return failure(fmt::format("cannot keep the old data in {}", place.string()),
                 "With --keep-in DIR, name a directory that the server's user may write to, "
                 "outside PostgreSQL's own.");
}

PartialCopy::PartialCopy(const fs::path& data_directory, fs::path kept)
    : kept_(std::move(kept)),
      partial_(kept_.parent_path() / (data_directory.filename() += ".partial_copy")) {}

Status PartialCopy::finish() const {
  if (!run_program({.argv = {"sync", "-f", path()}}).ok)
    return failure("could not flush " + path().string());
  rename_durably(path(), kept_);
  return {};
}

} // namespace weir::rejoin
