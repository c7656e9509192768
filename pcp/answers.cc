#include "pcp/answers.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/admin/show_pools.h"
#include "common/base/byte_writer.h"
#include "common/base/sqlstate.h"

namespace weir::pcp {
namespace {

constexpr std::string_view kComplete = "CommandComplete";

// Places in a row of SHOW POOL_NODES.
enum NodeColumn : std::size_t { kStatus = 3, kPgStatus = 4, kRole = 6, kPgRole = 7 };

std::string_view at(const admin::Row& row, std::size_t column) {
  return column < row.size() && row[column] ? std::string_view(*row[column]) : std::string_view();
}

// NULL becomes an empty text.
std::vector<std::string_view> texts_of(const admin::Row& row) {
  std::vector<std::string_view> texts;
  for (std::size_t column = 0; column < row.size(); ++column) texts.push_back(at(row, column));
  return texts;
}

// The number of rows, a packet for each that begins with `kind`, and the end.
std::string list_answer(Command command, std::string_view kind,
                        const std::vector<admin::Row>& rows) {
  std::string out = text_packet(answer_letter(command), {"ArraySize", std::to_string(rows.size())});
  for (const admin::Row& row : rows) {
    std::vector<std::string_view> texts = texts_of(row);
    texts.insert(texts.begin(), kind);
    out += text_packet(answer_letter(command), texts);
  }
  return out + done_answer(command);
}

std::string_view status_number(std::string_view word) {
  if (word == "unused") return "0";
  if (word == "waiting") return "1";
  // A script would take a drained node that is reported as down for one that must be rebuilt.
  return word == "up" || word == "draining" || word == "drained" ? "2" : "3";
}

std::string_view role_number(std::string_view word) {
  if (word == "main") return "0";
  if (word == "replica") return "1";
  return word == "primary" ? "2" : "3";
}

// Old clients keep so much of a description and drop the rest: it ends with a whole word.
std::string_view short_description(std::string_view text) {
  constexpr std::size_t kLongest = 80;
  return text.size() <= kLongest ? text : text.substr(0, text.rfind(' ', kLongest));
}

} // namespace

AnswerForm answer_form(std::string_view release) {
  return {release >= "4.4", release >= "4.7"   ? std::size_t{21}
                            : release >= "4.5" ? std::size_t{18}
                                               : std::size_t{17}};
}

std::string done_answer(Command command, const std::vector<std::string_view>& more) {
  std::vector<std::string_view> texts{kComplete};
  texts.insert(texts.end(), more.begin(), more.end());
  return text_packet(answer_letter(command), texts);
}

std::string refusal_answer(std::string_view message, std::string detail) {
  return error_packet(
      make_error(sqlstate::kInternalError, std::string(message), std::move(detail)));
}

std::string node_info_answer(const shmem::NodeView& nodes, std::span<const admin::NodeFacts> facts,
                             const NodeQuestion& question, const AnswerForm& form) {
  if (question.id < -1 || question.id >= nodes.count)
    return refusal_answer("informing node info failed",
                          fmt::format("invalid node ID : {}", question.id));
  const admin::Rowset shown = admin::show_nodes(nodes, facts, -1, question.streaming);
  double total = 0;
  for (int id = 0; id < nodes.count; ++id)
    total += nodes.nodes[static_cast<std::size_t>(id)].weight;
  const std::size_t first = question.id < 0 ? 0 : static_cast<std::size_t>(question.id);
  const std::size_t last = question.id < 0 ? shown.rows.size() : first + 1;
  std::vector<admin::Row> rows;
  for (std::size_t id = first; id < last; ++id) {
    const shmem::Node& node = nodes.nodes[id];
    const admin::Row& row = shown.rows[id];
    const admin::NodeFacts known = id < facts.size() ? facts[id] : admin::NodeFacts{};
    const bool by_time = form.tells_delay_unit && question.delay_by_time;
    const bool behind = static_cast<int>(id) != nodes.primary && known.observation.in_recovery == 1;
    const std::int64_t delay =
        behind ? std::max<std::int64_t>(by_time ? known.delay.microseconds : known.delay.bytes, 0)
               : 0;
    const std::string weight =
        fmt::format("{:.6f}", total > 0 ? kWholeWeight * node.weight / total : 0.0);
    // PCP has no field for a reason, and scripts rebuild the standbys that are down.
    const std::string_view status = node.stranded() ? "down" : at(row, kStatus);
    admin::Row& answer = rows.emplace_back(admin::to_row(
        node.hostname.view(), node.port, status_number(status), status == "quarantine",
        at(row, kPgStatus), weight, role_number(at(row, kRole)), at(row, kPgRole)));
    if (form.tells_delay_unit) answer.push_back(admin::to_cell(by_time));
    std::ranges::move(admin::to_row(delay, known.observation.replication_state.view(),
                                    known.observation.sync_state.view(), node.changed_at),
                      std::back_inserter(answer));
  }
  return list_answer(Command::NodeInfo, "NodeInfo", rows);
}

std::string health_check_answer(const admin::Rowset& rows, std::int32_t id) {
  if (id < 0 || static_cast<std::size_t>(id) >= rows.rows.size())
    return refusal_answer("informing health check stats info failed",
                          fmt::format("invalid node ID {}", id));
  return done_answer(Command::HealthCheckStats, texts_of(rows.rows[static_cast<std::size_t>(id)]));
}

std::string process_count_answer(std::span<const admin::ProcessFacts> processes) {
  std::vector<std::string> numbers{std::to_string(processes.size())};
  for (const admin::ProcessFacts& process : processes)
    numbers.push_back(std::to_string(process.pid));
  return done_answer(Command::ProcessCount, {numbers.begin(), numbers.end()});
}

std::string process_info_answer(std::span<const admin::ProcessFacts> processes, std::int32_t pid,
                                const AnswerForm& form) {
  std::vector<admin::Row> rows;
  for (const admin::ProcessFacts& process : processes) {
    if (pid != 0 && process.pid != pid) continue;
    admin::Rowset pools = admin::show_pools({&process, 1});
    if (pools.rows.empty()) pools.rows.push_back(admin::free_pool_row(process, 0, 0));
    std::move(pools.rows.begin(), pools.rows.end(), std::back_inserter(rows));
  }
  if (pid != 0 && rows.empty())
    return refusal_answer("informing process info failed",
                          fmt::format("invalid process ID : {}", pid));
  for (admin::Row& row : rows) row.resize(form.process_columns);
  return list_answer(Command::ProcessInfo, "ProcessInfo", rows);
}

std::string pool_status_answer(std::span<const admin::StatusItem> items) {
  std::string head("ArraySize\0", 10); // here the number is no text
  ByteWriter(head).u32(static_cast<std::uint32_t>(items.size()));
  std::string out = raw_packet(answer_letter(Command::PoolStatus), head);
  for (const admin::StatusItem& item : items)
    out += text_packet(answer_letter(Command::PoolStatus), {"ProcessConfig", item.item, item.value,
                                                            short_description(item.description)});
  return out + done_answer(Command::PoolStatus);
}

} // namespace weir::pcp
