#include "tools/console_client/output.h"

#include <fmt/format.h>

#include <algorithm>
#include <cwchar>

#include "common/base/utf8.h"
#include "common/pgclient/libpq.h"

namespace weir::console_client {
namespace {

using Utf8 = boost::locale::utf::utf_traits<char>;

std::size_t display_width(std::string_view valid) {
  std::size_t width = 0;
  for (const char* at = valid.begin(); at != valid.end();) {
    const int columns = ::wcwidth(static_cast<wchar_t>(Utf8::decode_valid(at)));
    width += columns < 0 ? 1 : static_cast<std::size_t>(columns);
  }
  return width;
}

std::string padded(const std::string& text, std::size_t width, bool to_the_right) {
  const std::string spaces(width - display_width(text), ' ');
  return to_the_right ? spaces + text : text + spaces;
}

std::vector<std::size_t> column_widths(const Table& table) {
  std::vector<std::size_t> widths;
  widths.reserve(table.columns.size());
  for (const Table::Column& column : table.columns) widths.push_back(display_width(column.name));
  for (const auto& row : table.rows) {
    for (std::size_t i = 0; i < widths.size(); ++i)
      widths[i] = std::max(widths[i], display_width(row[i]));
  }
  return widths;
}

std::string aligned_table(const Table& table, const std::vector<std::size_t>& widths) {
  std::string out;
  std::string rule;
  for (std::size_t i = 0; i < widths.size(); ++i) {
    const std::string& name = table.columns[i].name;
    const std::string indent((widths[i] - display_width(name)) / 2, ' ');
    out += fmt::format("{} {} ", i == 0 ? "" : "|", padded(indent + name, widths[i], false));
    rule.append(i == 0 ? "" : "+").append(widths[i] + 2, '-');
  }
  out += '\n' + rule + '\n';
  for (const auto& row : table.rows) {
    for (std::size_t i = 0; i < widths.size(); ++i) {
      const bool is_number = table.columns[i].is_number;
      const bool needs_padding = is_number || i + 1 < widths.size();
      out += i == 0 ? " " : " | ";
      out += needs_padding ? padded(row[i], widths[i], is_number) : row[i];
    }
    out += '\n';
  }
  return fmt::format("{}({} row{})\n\n", out, table.rows.size(), table.rows.size() == 1 ? "" : "s");
}

std::string expanded_table(const Table& table, std::size_t longest_rule) {
  if (table.rows.empty()) return "(0 rows)\n\n";
  std::size_t name_width = 0;
  std::size_t value_width = 0;
  for (const Table::Column& column : table.columns)
    name_width = std::max(name_width, display_width(column.name));
  for (const auto& row : table.rows) {
    for (const std::string& value : row) value_width = std::max(value_width, display_width(value));
  }
  std::string rule = std::string(name_width + 1, '-') + '+' + std::string(value_width + 1, '-');
  rule.resize(std::min(rule.size(), longest_rule));
  std::string out;
  std::size_t record = 0;
  for (const auto& row : table.rows) {
    const std::string title = fmt::format("-[ RECORD {} ]", ++record);
    out += title + rule.substr(std::min(title.size(), rule.size())) + '\n';
    for (std::size_t i = 0; i < row.size(); ++i)
      out += fmt::format("{} | {}\n", padded(table.columns[i].name, name_width, false), row[i]);
  }
  return out + '\n';
}

std::string csv_line(const std::vector<std::string>& values) {
  std::string out;
  for (const std::string& value : values) {
    if (&value != values.data()) out += ',';
    // COPY reads an unquoted \. as the end of its data.
    const bool is_plain = value.find_first_of(",\"\r\n") == std::string::npos && value != "\\.";
    out += is_plain ? value : double_quoted(value);
  }
  return out + '\n';
}

std::string csv_table(const Table& table) {
  std::vector<std::string> names;
  names.reserve(table.columns.size());
  for (const Table::Column& column : table.columns) names.push_back(column.name);
  std::string out = csv_line(names);
  for (const auto& row : table.rows) out += csv_line(row);
  return out;
}

} // namespace

std::string printable(std::string_view text, std::string_view allowed) {
  const std::string valid = valid_utf8(text);
  std::string out;
  for (auto at = valid.begin(); at != valid.end();) {
    const auto start = at;
    const std::uint32_t code = Utf8::decode_valid(at);
    const bool is_ascii_control = code < 0x20 || code == 0x7f;
    const bool is_other_control = code >= 0x80 && code < 0xa0;
    const bool reorders_text =
        (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
    if (is_ascii_control && allowed.find(*start) == std::string_view::npos) {
      out += fmt::format("\\x{:02X}", code);
    } else if (is_other_control || reorders_text) {
      out += fmt::format("\\u{:04X}", code);
    } else {
      out.append(start, at);
    }
  }
  return out;
}

std::string format_table(Table table, Format format, std::optional<std::size_t> terminal_width) {
  if (format != Format::Csv || terminal_width) {
    for (Table::Column& column : table.columns) column.name = printable(column.name);
    for (auto& row : table.rows) {
      for (std::string& value : row) value = printable(value);
    }
  }
  if (format == Format::Csv) return csv_table(table);
  const std::vector<std::size_t> widths = column_widths(table);
  std::size_t total = 0;
  for (const std::size_t width : widths) total += width + (total == 0 ? 2 : 3);
  const std::size_t available = terminal_width.value_or(std::string::npos);
  const bool expands =
      format == Format::Expanded || (format == Format::Automatic && total > available);
  return expands ? expanded_table(table, available) : aligned_table(table, widths);
}

} // namespace weir::console_client
