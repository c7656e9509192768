#include "upgrade/roll_call.h"

#include <fmt/ranges.h>

namespace weir::upgrade {

bool RollCall::poll(const std::vector<Forked>& processes) {
  // An answer from an earlier attempt may still be in a channel.
  if (round_ == 0) round_ = monotonic_microseconds(monotonic_now());
  const auto is_gone = [&](const auto& one) {
    return !std::ranges::contains(processes, one.first, &Forked::pid);
  };
  std::erase_if(answers_, is_gone);
  std::erase_if(last_, is_gone);
  for (const Forked& process : processes) {
    const auto [answer, is_new] = answers_.try_emplace(process.pid);
    if (is_new) process.channel->send(Word::Hold, encoded(Report{.round = round_}));
    while (const std::optional<Packet> packet = process.channel->receive()) {
      const std::optional<Report> report = packet->as<Report>();
      if (report && report->round == round_) answer->second = last_[process.pid] = *report;
    }
  }
  if (!std::ranges::all_of(answers_, [](const auto& one) { return one.second.has_value(); }))
    return false;
  round_ = 0;
  answers_.clear();
  return std::ranges::all_of(last_, [](const auto& one) { return one.second.obstacles == 0; });
}

std::string RollCall::obstacles() const {
  constexpr std::int64_t kSilenceUs = 500'000;
  std::vector<std::string> named;
  std::size_t count = 0;
  const bool is_overdue = monotonic_microseconds(monotonic_now()) - round_ > kSilenceUs;
  for (const auto& [pid, answer] : answers_) {
    if (answer || !is_overdue) continue;
    named.push_back(fmt::format("process {}, which does not respond", pid));
    ++count;
  }
  for (const auto& [pid, report] : last_) {
    named.append_range(report.named);
    count += report.obstacles;
  }
  named.resize(std::min(named.size(), Report::kMaxNamed));
  if (count > named.size()) named.push_back(fmt::format("and {} more", count - named.size()));
  return named.empty() ? "pgweir's own work" : fmt::format("{}", fmt::join(named, "; "));
}

std::uint32_t RollCall::connections_of(pid_t pid) const {
  const auto found = last_.find(pid);
  return found != last_.end() ? found->second.connections : 0;
}

} // namespace weir::upgrade
