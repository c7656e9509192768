#include "tools/doctor/doctor_verdict.h"

#include <fmt/format.h>

namespace weir::tools {
namespace {

const char* outlook_text(FailoverOutlook outlook) {
  using enum FailoverOutlook;
  switch (outlook) {
  case NotApplicable: break;
  case NoCheckUser: return " Failover is off, because no check user can log in.";
  case NoStandby: return " Failover needs a standby that is up, and there is none.";
  case Disallowed: return " Failover is off, because the primary has DISALLOW_TO_FAILOVER.";
  case Off: return " If the primary fails, pgweir promotes no standby.";
  case Promotion: return " If the primary fails, pgweir promotes a standby.";
  case Command:
    return " If the primary fails, pgweir runs your failover command, which doctor has not run.";
  }
  return "";
}

} // namespace

std::string verdict(const Findings& found, const std::optional<Predecessor>& running) {
  if (found.problems > 0)
    return fmt::format("not ready. Fix each PROBLEM{}, and run doctor again.",
                       running ? " before you replace " + running->name : "");
  std::string text = fmt::format("ready{}.{}", running ? " to replace " + running->name : "",
                                 outlook_text(found.failover));
  const bool fails_over =
      found.failover == FailoverOutlook::Promotion || found.failover == FailoverOutlook::Command;
  if (fails_over && found.needs_both_members) text += " That needs both members of this pair.";
  if (running && !running->unit.empty()) text += " Next: sudo pgweir take-over " + running->unit;
  return text;
}

} // namespace weir::tools
