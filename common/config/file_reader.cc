#include "common/config/file_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "common/base/ascii.h"
#include "common/config/foreign_files.h"
#include "common/config/parameter.h"
#include "common/config/syntax/ini_lexer.h"
#include "common/config/syntax/sections.h"

namespace weir::config {
namespace {

constexpr std::size_t kMaxIncludes = 10;
constexpr int kMaxFiles = 1000;

class FileReader {
public:
  FileReader(const ReadFile& read, Config& config, Assigner& assigner, LoadReport& report)
      : read_(read), config_(config), assigner_(assigner), report_(report) {}

  void run() {
    file(config_.file, "", 0);
    if (is_ini() && !report_.has_errors() && !has_main_section_)
      report_.error(config_.file, 0, "main section missing from config file: add [pgbouncer]");
  }

private:
  bool is_ini() const { return config_.dialect == Dialect::PgBouncer; }

  bool is_main_file() const { return open_files_.size() == 1; }

  // PATH, included in line FROM_LINE of FROM (empty: the main file).
  void file(const std::string& path, const std::string& from, int from_line) {
    const std::string& blamed = from.empty() ? path : from;
    if (open_files_.size() > kMaxIncludes) {
      return report_.error(blamed, from_line,
                           fmt::format("include is nested more than {} deep", kMaxIncludes));
    }
    std::string whole = std::filesystem::path(path).lexically_normal().string();
    if (std::find(open_files_.begin(), open_files_.end(), whole) != open_files_.end()) {
      return report_.error(blamed, from_line, fmt::format("\"{}\" includes itself", path));
    }
    if (++files_ > kMaxFiles)
      return report_.error(blamed, from_line,
                           fmt::format("more than {} files are included", kMaxFiles));
    const Result<std::string> text = read_(path);
    if (!text) {
      return report_.error(
          blamed, from_line,
          fmt::format("cannot read the configuration file \"{}\": {}", path, text.error().message));
    }
    open_files_.push_back(std::move(whole));
    is_ini() ? ini_file(path, *text) : native_file(path, *text);
    open_files_.pop_back();
  }

  void ini_file(const std::string& path, std::string_view text) {
    for (IniLine& line : lex_ini(text)) {
      switch (line.kind) {
      case IniLine::Kind::Error: report_.error(path, line.number, std::move(line.value)); break;
      case IniLine::Kind::Include: file(config_.resolve_path(line.value), path, line.number); break;
      case IniLine::Kind::Setting: ini_setting(path, line); break;
      case IniLine::Kind::Section:
        ini_section_ = line.name;
        has_main_section_ |= line.name == "pgbouncer";
        if (line.name != "pgbouncer") section_header(path, line.number, line.name);
        break;
      }
    }
  }

  void section_header(const std::string& path, int line, std::string_view name) {
    if (const Status known = check_section(name); !known)
      report_.error(path, line, known.error().message);
  }

  void ini_setting(const std::string& path, const IniLine& line) {
    if (ini_section_ == "pgbouncer")
      return assigner_.set_as_written(line.name, line.value,
                                      {path, line.number, fmt::format("{}:{}", path, line.number)});
    // Lines for read/write splitting are often appended to the file, whatever its last section is.
    const bool is_parameter =
        line.value.find('=') == std::string::npos && !line.value.empty() &&
        (find_parameter(line.name) != nullptr || Indexed::is_indexed(line.name));
    if (ini_section_.empty() || is_parameter)
      return report_.error(path, line.number,
                           fmt::format("\"{}\" must be in the section [pgbouncer]", line.name));
    file_entry(path, {ini_section_, line.name, line.value, {}, line.number, false});
  }

  void native_file(const std::string& path, std::string_view text) {
    if (is_main_file()) {
      config_.stated_dialect = dialect_stated_in(text);
      if (is_pgpool_file(config_)) set_pgpool_defaults(config_);
    }
    ConfText lexed =
        lex_conf(text, is_pgpool_file(config_) ? ConfSyntax::Pgpool : ConfSyntax::Strict);
    for (ConfError& e : lexed.warnings) report_.warn(path, e.line, std::move(e.message));
    for (ConfError& e : lexed.errors) report_.error(path, e.line, std::move(e.message));
    for (const ConfSection& section : lexed.sections)
      section_header(path, section.line, section.name);
    for (const ConfEntry& entry : lexed.entries) file_entry(path, entry);
  }

  void warn_of_quotes(const std::string& path, int line, const std::string& name) {
    report_.warn(path, line, name + ": the double quotes are part of the value; use single quotes");
  }

  void file_entry(const std::string& path, const ConfEntry& entry) {
    if (entry.double_quoted) warn_of_quotes(path, entry.line, entry.name);
    if (!entry.section.empty()) {
      if (!check_section(entry.section)) return; // told once, at its first line
      Result<SettingPairs> line = parse_section_entry(entry.name, entry.value);
      if (!line) return report_.error(path, entry.line, line.error().message);
      section_entry(path, entry, *std::move(line));
    } else if (lower(entry.name) == kDialectLine) {
      if (!is_main_file()) report_.error(path, entry.line, "dialect must be in the main file");
      if (!parse_dialect(entry.value))
        report_.error(
            path, entry.line,
            fmt::format("dialect: \"{}\" is not one of: pgweir, pgpool. A pgbouncer.ini is "
                        "recognized by its section [pgbouncer]",
                        entry.value));
    } else if (entry.name == "include") {
      if (entry.value.empty() || entry.value.find('\0') != std::string::npos) {
        return report_.error(path, entry.line, "include requires a file name");
      }
      const std::filesystem::path beside = std::filesystem::path(path).parent_path();
      // an absolute name replaces the folder
      file((beside / entry.value).string(), path, entry.line);
    } else {
      assigner_.set(entry.name, entry.value, entry.list_value,
                    {path, entry.line, fmt::format("{}:{}", path, entry.line)});
    }
  }

  void section_entry(const std::string& path, const ConfEntry& entry, SettingPairs line) {
    if (is_ini()) {
      for (std::string& text : trim_section_numbers(line))
        report_.warn(path, entry.line, std::move(text));
    }
    config_.sections[entry.section].insert_or_assign(entry.name, line);
    if (entry.section == "tenants" && config_.settings.tenants.contains(entry.name))
      report_.error(path, entry.line,
                    fmt::format("tenant {} is defined more than once", entry.name));
    for (std::string& wrong : add_settings(config_.settings, entry.section, entry.name, line))
      report_.error(path, entry.line, std::move(wrong));
    config_.sources.insert_or_assign(fmt::format("[{}] {}", entry.section, entry.name),
                                     fmt::format("{}:{}", path, entry.line));
    for (const auto& [key, value] : line) {
      if (value.starts_with('"') && value.ends_with('"')) warn_of_quotes(path, entry.line, key);
    }
  }

  const ReadFile& read_;
  Config& config_;
  Assigner& assigner_;
  LoadReport& report_;
  int files_ = 0;
  std::string ini_section_; // the current one
  bool has_main_section_ = false;
  std::vector<std::string> open_files_; // from the main file to the one that is read
};

} // namespace

void read_config_files(const ReadFile& read, Config& config, Assigner& assigner,
                       LoadReport& report) {
  FileReader(read, config, assigner, report).run();
}

} // namespace weir::config
