#include "tools/rejoin/data_layout.h"

#include <unistd.h>

#include "tools/rejoin/data_names.h"

namespace weir::rejoin {
namespace {

// Recovery replaces an unlogged relation with its initialization fork.
bool outgrew_init_fork(const std::string& file) {
  constexpr std::string_view kInit = "_init";
  return file.ends_with(kInit) &&
         size_or_zero(file.substr(0, file.size() - kInit.size())) > size_or_zero(file);
}

// Empty if `entry` can be renamed.
std::string obstacle_to_moving(const fs::path& entry, bool is_foreign) {
  if (!fs::is_directory(entry)) return {};
  if (fs::is_symlink(entry)) return is_foreign ? "" : entry.string() + " is a symbolic link";
  if (!on_same_mount(entry, entry.parent_path())) return entry.string() + " is a mount point";
  const bool denied = ::eaccess(entry.c_str(), R_OK | W_OK | X_OK) != 0 && errno != ENOENT;
  return denied ? "the server's user may not write to " + entry.string() : "";
}

// Adds the trees in `pending`, which are in the place `name`.
void add_trees(std::vector<fs::path> pending, const std::string& name, const fs::path& directory,
               const Settings& places, DataLayout& layout) {
  while (!pending.empty() && layout.obstacle.empty()) {
    const fs::path entry = std::move(pending.back());
    pending.pop_back();
    const std::string last = entry.filename();
    if (places.contains(last) && entry == link_to_place(directory, last)) continue;
    const fs::path relative = entry.lexically_relative(directory);
    const bool is_foreign = name.empty() && !is_postgres_path(relative);
    layout.obstacle = obstacle_to_moving(entry, is_foreign);
    if (is_foreign) layout.foreign.push_back(relative);
    if (is_foreign || !layout.obstacle.empty()) continue;
    layout.bytes[name] += size_or_zero(entry);
    if (outgrew_init_fork(entry)) layout.has_unlogged_rows = true;
    const std::vector<fs::path> inside = entries_of(entry);
    pending.insert(pending.end(), inside.begin(), inside.end());
  }
}

} // namespace

Settings places_of(const fs::path& directory) {
  const fs::path wal = directory / "pg_wal";
  std::vector<fs::path> links = entries_of(directory / "pg_tblspc");
  links.push_back(wal);
  Settings found;
  for (const fs::path& link : links) {
    if (fs::is_symlink(link) && is_postgres_path(link.lexically_relative(directory)))
      found[link.filename()] = fs::weakly_canonical(link.parent_path() / fs::read_symlink(link));
  }
  if (!on_same_mount(wal, directory)) found.emplace("pg_wal", wal);
  return found;
}

fs::path link_to_place(const fs::path& directory, const std::string& name) {
  return name == "pg_wal" ? directory / name : directory / "pg_tblspc" / name;
}

std::vector<fs::path> place_contents(const std::string& name, const fs::path& place, int version) {
  std::vector<fs::path> entries = entries_of(place);
  std::erase_if(entries, [&](const fs::path& entry) {
    return name == "pg_wal" ? !is_postgres_path(name / entry.filename())
                            : !is_tablespace_directory(entry.filename(), version);
  });
  return entries;
}

std::uint64_t DataLayout::total_bytes() const {
  std::uint64_t total = 0;
  for (const auto& [name, size] : bytes) total += size;
  return total;
}

DataLayout read_layout(const fs::path& directory, int version) {
  DataLayout layout;
  const Settings places = places_of(directory);
  for (const std::string_view name : kDataEntries)
    add_trees({directory / name}, "", directory, places, layout);
  for (const auto& [name, place] : places) {
    add_trees(place_contents(name, place, version), name, directory, places, layout);
    for (const fs::path& moved : layout.foreign) {
      if (is_within(place, directory / moved))
        layout.obstacle = place + " is inside one of PostgreSQL's own directories";
    }
  }
  return layout;
}

} // namespace weir::rejoin
