// What PCP clients are told: values in, packets out. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/admin/rowset.h"
#include "common/admin/show_nodes.h"
#include "common/admin/show_processes.h"
#include "common/admin/show_status.h"
#include "common/shmem/views/node_view.h"
#include "pcp/messages/pcp_protocol.h"

namespace weir::pcp {

// How Pgpool-II's releases differ in their answers.
struct AnswerForm {
  bool tells_delay_unit = false;    // of NodeInfo, from 4.4 on
  std::size_t process_columns = 17; // of ProcessInfo: 17, from 4.5 on 18, from 4.7 on 21
};
// RELEASE: "4.3" to "4.7", as pcp_compat_version has it.
AnswerForm answer_form(std::string_view release);

// Nothing but that COMMAND was done; MORE texts behind that.
std::string done_answer(Command command, const std::vector<std::string_view>& more = {});
// The error packet for a failed command. The functions below return one for an unknown ID.
std::string refusal_answer(std::string_view message, std::string detail);

struct NodeQuestion {
  std::int32_t id = -1; // -1: all
  bool streaming = true;
  bool delay_by_time = false;
};
// FACTS by node id. A delay that is not known is 0: the clients know no other word.
std::string node_info_answer(const shmem::NodeView& nodes, std::span<const admin::NodeFacts> facts,
                             const NodeQuestion& question, const AnswerForm& form);
// ROWS: of SHOW POOL_HEALTH_CHECK_STATS, by node id.
std::string health_check_answer(const admin::Rowset& rows, std::int32_t id);
std::string process_count_answer(std::span<const admin::ProcessFacts> processes);
// The server connections of the child with PID, 0: of all. A child that has none is one row without
// a database.
std::string process_info_answer(std::span<const admin::ProcessFacts> processes, std::int32_t pid,
                                const AnswerForm& form);
std::string pool_status_answer(std::span<const admin::StatusItem> items);

} // namespace weir::pcp
