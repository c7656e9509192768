#include "common/auth/auth_lexer.h"

#include <re2/re2.h>

#include "common/base/ascii.h"
#include "common/base/sqlstate.h"
#include "common/base/text_lines.h"

namespace weir::auth {
namespace {

constexpr int kMaxIncludeDepth = 10;

// Rules that were copied from a web page often contain no-break spaces.
std::size_t leading_blank_size(std::string_view text) {
  if (text.starts_with("\xC2\xA0")) return 2;
  return is_space(text.front()) ? 1 : 0;
}

Result<AuthToken> take_token(std::string_view& rest) {
  AuthToken token{{}, rest.front() == '"'};
  bool in_quotes = false;
  for (; !rest.empty(); rest.remove_prefix(1)) {
    const char c = rest.front();
    if (!in_quotes && (c == ',' || c == '#' || leading_blank_size(rest) > 0)) break;
    if (c != '"') {
      token.text += c;
    } else if (in_quotes && rest.starts_with("\"\"")) {
      token.text += c;
      rest.remove_prefix(1);
    } else {
      in_quotes = !in_quotes;
    }
  }
  if (in_quotes) return invalid_setting("unterminated quoted string");
  return token;
}

Result<std::vector<AuthLine>> tokenize_file(const std::string& path, std::string_view text) {
  std::vector<AuthLine> result;
  const auto lines = text_lines(text);
  for (std::size_t i = 0; i < lines.size(); ++i) {
    AuthLine line{path, static_cast<int>(i + 1), {}};
    std::string joined;
    std::string_view part = without_trailing_blanks(lines[i]);
    while (part.ends_with('\\')) {
      joined += part.substr(0, part.size() - 1);
      part = ++i < lines.size() ? without_trailing_blanks(lines[i]) : std::string_view();
    }
    auto fields = split_auth_fields(joined.append(part));
    if (!fields) return line.error(fields.error().message);
    line.fields = std::move(*fields);
    if (!line.fields.empty()) result.push_back(std::move(line));
  }
  return result;
}

std::string path_beside(const AuthLine& from, const std::string& name) {
  return name.starts_with('/') ? name : from.file.substr(0, from.file.rfind('/') + 1) + name;
}

Result<std::vector<AuthLine>> read_included(const AuthLine& from, const std::string& path,
                                            const config::ReadFile& read, int depth) {
  if (depth >= kMaxIncludeDepth) return from.error("included files are nested too deeply");
  const auto text = read(path);
  if (text) return tokenize_file(path, *text);
  return from.error("could not read \"" + path + "\": " + text.error().message);
}

Status expand_names(const AuthLine& line, const AuthField& field, const config::ReadFile& read,
                    int depth, AuthField& out) {
  for (const AuthToken& token : field) {
    if (!token.has_marker('@') || token.text.size() == 1) {
      out.push_back(token);
      continue;
    }
    const auto included = read_included(line, path_beside(line, token.text.substr(1)), read, depth);
    if (!included) return fail(included.error());
    for (const AuthLine& inner : *included) {
      for (const AuthField& names : inner.fields)
        WEIR_TRY(expand_names(inner, names, read, depth + 1, out));
    }
  }
  return {};
}

void expand_name_fields(AuthLine& line, const config::ReadFile& read, int depth) {
  const std::string own_place = line.message("");
  for (std::size_t i = 1; i <= 3 && i < line.fields.size(); ++i) {
    AuthField names;
    for (const AuthToken& token : line.fields[i]) {
      const Status expanded = expand_names(line, {token}, read, depth, names);
      if (expanded) continue;
      std::string cause = expanded.error().message;
      if (cause.starts_with(own_place)) cause.erase(0, own_place.size());
      names.push_back({token.text, false, std::move(cause)});
    }
    line.fields[i] = std::move(names);
  }
}

// The paths of the files that an include directive stands for.
Result<std::vector<std::string>> included_paths(const AuthLine& line,
                                                const RuleFileOptions& options) {
  const std::string& directive = line.fields[0][0].text;
  const std::string path = path_beside(line, line.fields[1][0].text);
  std::vector<std::string> paths;
  if (directive == "include_if_exists" && options.is_missing && options.is_missing(path))
    return paths;
  if (directive == "include" || directive == "include_if_exists") return std::vector{path};
  if (directive != "include_dir" || !options.list_directory)
    return line.error(quote_redacted(directive) + " is not supported; use \"include\"");
  const auto names = options.list_directory(path);
  if (!names) return line.error("could not read \"" + path + "\": " + names.error().message);
  for (const std::string& name : *names) {
    if (name.ends_with(".conf") && !name.starts_with('.'))
      paths.push_back((path + '/').append(name));
  }
  return paths;
}

Status expand_line(AuthLine line, const config::ReadFile& read, const RuleFileOptions& options,
                   int depth, std::vector<AuthLine>& out) {
  const AuthToken& first = line.fields[0][0];
  const bool directive = line.fields.size() == 2 && line.fields[0].size() == 1 &&
                         line.fields[1].size() == 1 && first.text.starts_with("include");
  if (!directive) {
    expand_name_fields(out.emplace_back(std::move(line)), read, depth);
    return {};
  }
  const auto paths = included_paths(line, options);
  if (!paths) return fail(paths.error());
  for (const std::string& path : *paths) {
    auto included = read_included(line, path, read, depth);
    if (!included) return fail(included.error());
    for (AuthLine& inner : *included)
      WEIR_TRY(expand_line(std::move(inner), read, options, depth + 1, out));
  }
  return {};
}

// Rewrites the escapes of PostgreSQL's regular expressions that RE2 spells differently.
std::string with_re2_escapes(std::string_view pattern) {
  std::string out;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    out += pattern[i];
    if (pattern[i] != '\\' || ++i == pattern.size()) continue;
    switch (pattern[i]) {
    case 'b': out += "x08"; break; // backspace
    case 'B': out += '\\'; break;
    case 'y': out += 'b'; break; // word boundary
    case 'Y': out += 'B'; break;
    case 'Z': out += 'z'; break; // end of the text
    default: out += pattern[i];
    }
  }
  return out;
}

} // namespace

std::string AuthLine::message(const std::string& cause) const {
  return file + ":" + std::to_string(number) + ": " + cause;
}

std::unexpected<Error> AuthLine::error(const std::string& cause) const {
  return invalid_setting(message(cause));
}

std::string quote_redacted(std::string_view text) {
  const std::string_view shown = text.substr(0, text.find('='));
  return std::string("\"").append(shown).append(shown == text ? "\"" : "=...\"");
}

Result<std::vector<AuthField>> split_auth_fields(std::string_view line) {
  if (line.find('\0') != std::string_view::npos)
    return invalid_setting("the line contains a NUL byte; save the file as UTF-8");
  // A comment would otherwise hide the rules that an editor shows on the following lines.
  if (line.find('\r') != std::string_view::npos)
    return invalid_setting("the line contains a carriage return; end lines with LF or CRLF");
  std::vector<AuthField> fields;
  bool in_list = false;
  while (!line.empty() && line.front() != '#') {
    if (const std::size_t skip = line.front() == ',' ? 1 : leading_blank_size(line); skip > 0) {
      line.remove_prefix(skip);
      continue;
    }
    auto token = take_token(line);
    if (!token) return fail(token.error());
    if (!in_list) fields.emplace_back();
    fields.back().push_back(std::move(*token));
    // PgBouncer's files also have blanks in front of the comma.
    while (!line.empty() && leading_blank_size(line) > 0)
      line.remove_prefix(leading_blank_size(line));
    in_list = line.starts_with(',');
  }
  return fields;
}

Result<std::vector<AuthLine>> read_auth_lines(const std::string& path, const config::ReadFile& read,
                                              const RuleFileOptions& options) {
  const auto text = read(path);
  if (!text) return invalid_setting(path + ": could not read the file: " + text.error().message);
  auto lines = tokenize_file(path, *text);
  if (!lines) return lines;
  std::vector<AuthLine> expanded;
  for (AuthLine& line : *lines) WEIR_TRY(expand_line(std::move(line), read, options, 0, expanded));
  return expanded;
}

Result<AuthOptions> split_auth_options(std::span<const AuthField> fields) {
  AuthOptions options;
  for (const AuthField& field : fields) {
    for (const AuthToken& token : field) {
      const std::size_t equals = token.text.find('=');
      if (equals == std::string::npos) {
        return invalid_setting("option " + std::to_string(options.size() + 1) +
                               " is not name=value; quote values that contain blanks or commas");
      }
      options.emplace_back(token.text.substr(0, equals), token.text.substr(equals + 1));
    }
  }
  return options;
}

Result<std::shared_ptr<const re2::RE2>> compile_name_pattern(const AuthToken& token) {
  RE2::Options options;
  options.set_encoding(RE2::Options::EncodingLatin1);
  options.set_dot_nl(true);
  options.set_log_errors(false);
  auto pattern = std::make_shared<const RE2>(with_re2_escapes(token.text.substr(1)), options);
  if (pattern->ok()) return pattern;
  const RE2::ErrorCode code = pattern->error_code();
  const bool unbalanced = code == RE2::ErrorMissingParen || code == RE2::ErrorUnexpectedParen ||
                          code == RE2::ErrorMissingBracket;
  if (unbalanced) return invalid_setting("invalid regular expression: " + pattern->error());
  return fail(make_error(sqlstate::kFeatureNotSupported,
                         "unsupported regular expression: " + pattern->error()));
}

} // namespace weir::auth
