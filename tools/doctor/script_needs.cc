#include "tools/doctor/script_needs.h"

#include <algorithm>
#include <array>
#include <map>
#include <span>
#include <utility>

#include "common/base/text.h"

namespace weir::tools {
namespace {

using Words = std::vector<std::string>;

constexpr char kUnknown = '\0'; // stands in a word for a value that only running the script gives
constexpr std::size_t kMaxValue = 1024;
constexpr std::string_view kNameCharacters =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";

bool is_known(std::string_view word) {
  return word.find(kUnknown) == std::string_view::npos;
}

// Splits a script into simple commands, without their quotes, keywords and assignments.
class CommandReader {
public:
  CommandReader(std::string_view script, const std::string& home)
      : rest_(script), variables_{{"HOME", home}} {}

  std::vector<Words> read() {
    while (!rest_.empty()) read_unquoted(take());
    end_command();
    return std::move(commands_);
  }

private:
  char take() {
    if (rest_.empty()) return '\n';
    const char first = rest_.front();
    rest_.remove_prefix(1);
    return first;
  }
  void skip_to(char end) { rest_.remove_prefix(std::min(rest_.find(end), rest_.size())); }

  void read_unquoted(char next) {
    const bool is_redirection = next == '&' && word_.ends_with('>');
    if (next == '#' && word_.empty()) return skip_to('\n');
    if (next == '(' && word_.ends_with('=')) { // an array
      word_ += kUnknown;
      return skip_to(')');
    }
    if (next == '<' && rest_.starts_with('<')) return skip_here_document();
    if (std::string_view("\n;|&()`").find(next) != std::string_view::npos && !is_redirection)
      return end_command();
    switch (next) {
    case ' ':
    case '\t': return end_word();
    case '\'': word_ += take_until(rest_, '\''); return;
    case '"': return read_double_quoted();
    case '$': return add_unquoted(take_variable());
    case '\\':
      next = take();
      if (next == '\n') return;
      [[fallthrough]];
    default: word_ += next;
    }
  }

  void read_double_quoted() {
    while (!rest_.empty()) {
      const char next = take();
      if (next == '"') return;
      if (next == '$') {
        word_ += take_variable();
      } else if (next != '\\') {
        word_ += next;
      } else if (const char escaped = take(); escaped != '\n') {
        word_ += escaped;
      }
    }
  }

  void skip_here_document() {
    take();
    if (rest_.starts_with('<')) return; // a here-string
    std::string delimiter(trim_spaces(take_until(rest_, '\n')));
    std::erase_if(delimiter, [](char c) { return c == '-' || c == '\'' || c == '"'; });
    delimiter.resize(std::min(delimiter.find(' '), delimiter.size()));
    while (!rest_.empty() && trim_spaces(take_until(rest_, '\n')) != delimiter) {
    }
    end_command();
  }

  // After the dollar sign.
  std::string take_variable() {
    std::string_view name = rest_.substr(0, rest_.find_first_not_of(kNameCharacters));
    rest_.remove_prefix(name.size());
    if (name.empty() && rest_.starts_with('{')) name = take_until(rest_, '}').substr(1);
    if (name.empty() && rest_.starts_with('#')) take();
    const auto found = variables_.find(std::string(name));
    return found != variables_.end() ? found->second : std::string(1, kUnknown);
  }

  void add_unquoted(const std::string& value) {
    const bool splits = assigned_name().empty();
    for (const char c : value) c == ' ' && splits ? end_word() : word_.push_back(c);
  }

  std::string assigned_name() const {
    const std::size_t end = word_.find_first_not_of(kNameCharacters);
    return words_.empty() && end != std::string::npos && word_[end] == '=' ? word_.substr(0, end)
                                                                           : "";
  }

  void end_word() {
    constexpr std::array kPrefixes{"if", "then", "else", "elif",   "do",    "while",   "until",
                                   "!",  "{",    "exec", "export", "local", "readonly"};
    const bool is_prefix = words_.empty() && std::ranges::count(kPrefixes, word_) > 0;
    if (const std::string name = assigned_name(); !name.empty()) {
      variables_[name] =
          word_.size() <= kMaxValue ? word_.substr(name.size() + 1) : std::string(1, kUnknown);
    } else if (!word_.empty() && !is_prefix) {
      words_.push_back(word_);
    }
    word_.clear();
  }

  void end_command() {
    end_word();
    if (!words_.empty()) commands_.push_back(std::exchange(words_, {}));
  }

  std::string_view rest_;
  std::map<std::string, std::string> variables_;
  std::string word_;
  Words words_;
  std::vector<Words> commands_;
};

// A pattern of a case statement looks like a command.
bool is_absolute_program(const std::string& word) {
  return word.starts_with('/') && is_known(word) && word.find_first_of("*?[") == std::string::npos;
}

bool is_usual_tool(const std::string& word) {
  constexpr std::array kTools{"ssh", "scp", "rsync", "sudo", "psql", "repmgr"};
  return std::ranges::count(kTools, word) > 0 || (word.starts_with("pcp_") && is_known(word));
}

// Returns the words after the options.
std::span<const std::string> read_options(std::span<const std::string> words, SshCall& call) {
  constexpr std::string_view kTakeValue = "BbcDEeFIiJLlmOopQRSWw";
  while (!words.empty() && words.front().starts_with('-')) {
    const std::string& option = words.front();
    const bool has_value =
        words.size() > 1 && option.size() == 2 && kTakeValue.find(option[1]) != std::string::npos;
    const auto whole = words.first(has_value ? 2 : 1);
    words = words.subspan(whole.size());
    if (!std::ranges::all_of(whole, is_known)) continue;
    if (option == "-i" && has_value) {
      call.key_file = whole.back();
    } else {
      call.options.insert(call.options.end(), whole.begin(), whole.end());
    }
  }
  return words;
}

SshCall ssh_call(const Words& command, const std::string& home) {
  SshCall call;
  const auto words = read_options(std::span(command).subspan(1), call);
  if (call.key_file.starts_with("~/")) call.key_file.replace(0, 1, home);
  if (words.empty()) return call;
  std::string_view host = words.front();
  const std::string_view user = host.find('@') != std::string::npos ? take_until(host, '@') : "";
  if (is_known(user)) call.user = user;
  if (is_known(host) && host.find('%') == std::string::npos) call.host = host;
  std::string remote;
  for (const std::string& word : words.subspan(1)) remote += word + ' ';
  for (const Words& one : CommandReader(remote, {kUnknown}).read()) {
    if (is_absolute_program(one.front())) call.programs.insert(one.front());
  }
  return call;
}

} // namespace

ScriptNeeds script_needs(std::string_view script, const std::string& home) {
  ScriptNeeds needs;
  for (const Words& command : CommandReader(script, home).read()) {
    const std::string& program = command.front();
    if (is_absolute_program(program) || is_usual_tool(program)) needs.programs.insert(program);
    if (program == "ssh" || program.ends_with("/ssh")) needs.ssh.push_back(ssh_call(command, home));
  }
  return needs;
}

} // namespace weir::tools
