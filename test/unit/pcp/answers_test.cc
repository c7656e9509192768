#include "pcp/answers.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace weir::pcp {
namespace {

using Packets = std::vector<std::vector<std::string>>;

// The texts of every packet, behind the letter.
Packets packets(const std::string& out) {
  Packets all;
  Bytes rest = as_bytes(out);
  while (!rest.empty()) {
    const NextPacket next = next_packet(rest, kLongestAnswer);
    if (next.kind != NextPacket::Kind::Whole) {
      ADD_FAILURE() << "no whole packet";
      break;
    }
    all.push_back({std::string(1, next.packet.letter)});
    for (const std::string_view text : texts_of(next.packet.body)) all.back().emplace_back(text);
    rest = rest.subspan(next.size);
  }
  return all;
}

// The detail of an answer that is one error packet and nothing else.
std::string refusal_detail(const std::string& out) {
  const NextPacket next = next_packet(as_bytes(out), kLongestAnswer);
  EXPECT_EQ(next.packet.letter, 'E');
  EXPECT_EQ(next.size, out.size());
  return parse_error(next.packet.body).detail;
}

shmem::NodeView two_nodes() {
  shmem::NodeView view;
  view.count = 2;
  view.primary = 0;
  for (int id = 0; id < 2; ++id) {
    shmem::Node& node = view.nodes[static_cast<std::size_t>(id)];
    node.hostname.assign("127.0.0.1");
    node.port = 11002 + id;
    node.weight = id == 0 ? 1 : 3;
    node.status = shmem::NodeStatus::Up;
    node.role = id == 0 ? shmem::NodeRole::Primary : shmem::NodeRole::Standby;
    node.seen_connected = id == 0;
    node.changed_at = 1796003991;
  }
  return view;
}

std::vector<admin::NodeFacts> two_facts() {
  std::vector<admin::NodeFacts> facts(2);
  facts[0].observation.answer = facts[1].observation.answer = shmem::Answer::Ok;
  facts[0].observation.in_recovery = 0;
  facts[1].observation.in_recovery = 1;
  facts[1].observation.replication_state.assign("streaming");
  facts[1].observation.sync_state.assign("async");
  facts[1].delay = {120, 2500000, 1};
  return facts;
}

TEST(PcpAnswers, nodes) {
  std::string out =
      node_info_answer(two_nodes(), two_facts(), {-1, true, true}, answer_form("4.3"));
  EXPECT_EQ(packets(out),
            (Packets{{"i", "ArraySize", "2"},
                     {"i", "NodeInfo", "127.0.0.1", "11002", "2", "0", "up", "536870911.750000",
                      "2", "primary", "0", "", "", "1796003991"},
                     {"i", "NodeInfo", "127.0.0.1", "11003", "2", "0", "up", "1610612735.250000",
                      "3", "standby", "120", "streaming", "async", "1796003991"},
                     {"i", "CommandComplete"}}));
  out = node_info_answer(two_nodes(), two_facts(), {1, true, true}, answer_form("4.4"));
  EXPECT_EQ(packets(out)[0], (std::vector<std::string>{"i", "ArraySize", "1"}));
  EXPECT_EQ(packets(out)[1],
            (std::vector<std::string>{"i", "NodeInfo", "127.0.0.1", "11003", "2", "0", "up",
                                      "1610612735.250000", "3", "standby", "1", "2500000",
                                      "streaming", "async", "1796003991"}));
  for (const int id : {2, -2, 128}) {
    out = node_info_answer(two_nodes(), two_facts(), {id, true, false}, answer_form("4.3"));
    EXPECT_EQ(refusal_detail(out), "invalid node ID : " + std::to_string(id));
  }
}

TEST(PcpAnswers, a_delay_that_is_not_known_is_none) {
  std::vector<admin::NodeFacts> facts = two_facts();
  facts[1].delay = {};
  const std::string out =
      node_info_answer(two_nodes(), facts, {1, true, false}, answer_form("4.3"));
  EXPECT_EQ(packets(out)[1][10], "0");
}

TEST(PcpAnswers, processes) {
  std::vector<admin::ProcessFacts> processes(2);
  processes[0].pid = 100;
  processes[1].pid = 200;
  processes[0].backends.resize(1);
  processes[0].backends[0].database.assign("app");
  std::string out = process_count_answer(processes);
  EXPECT_EQ(packets(out), (Packets{{"n", "CommandComplete", "2", "100", "200"}}));
  for (const auto& [release, columns] :
       {std::pair{"4.3", 17U}, {"4.4", 17U}, {"4.5", 18U}, {"4.6", 18U}, {"4.7", 21U}}) {
    out = process_info_answer(processes, 0, answer_form(release));
    const Packets all = packets(out);
    ASSERT_EQ(all.size(), 4U);
    EXPECT_EQ(all[1].size(), columns + 2);
    EXPECT_EQ(all[1][7], "app");
    EXPECT_EQ(all[2].size(), columns + 2);
    EXPECT_EQ(all[2][2], "200");
  }
  out = process_info_answer(processes, 200, answer_form("4.3"));
  EXPECT_EQ(packets(out).size(), 3U);
  EXPECT_EQ(refusal_detail(process_info_answer(processes, 300, answer_form("4.3"))),
            "invalid process ID : 300");
}

TEST(PcpAnswers, status_and_health) {
  const std::vector<admin::StatusItem> items{{"port", "9999", "port of it"}};
  std::string out = pool_status_answer(items);
  EXPECT_EQ(out.substr(0, 19), std::string("b\0\0\0\x12"
                                           "ArraySize\0\0\0\0\1",
                                           19));
  EXPECT_EQ(packets(out)[1],
            (std::vector<std::string>{"b", "ProcessConfig", "port", "9999", "port of it"}));
  const std::string words = std::string(78, 'x') + " yy"; // 81 characters
  const std::vector<admin::StatusItem> wordy{{"port", "9999", words}};
  out = pool_status_answer(wordy);
  EXPECT_EQ(packets(out)[1][4], std::string(78, 'x')) << "clients keep 80 characters";
  const admin::Rowset rows{{}, {{"0", "host"}, {"1", std::nullopt}}};
  out = health_check_answer(rows, 1);
  EXPECT_EQ(packets(out), (Packets{{"h", "CommandComplete", "1", ""}}));
  EXPECT_EQ(refusal_detail(health_check_answer(rows, 2)), "invalid node ID 2");
  EXPECT_EQ(refusal_detail(health_check_answer(rows, -1)), "invalid node ID -1");
}

} // namespace
} // namespace weir::pcp
