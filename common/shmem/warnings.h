// Faults of this instance that no client notices yet. The parent finds them; SHOW WARNINGS, the
// status page and the metrics show them.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "common/base/enum_text.h"
#include "common/shmem/node_view.h"

namespace weir::shmem {

// Of the file system that has pgweir's state.
enum class DiskSpace : std::uint8_t { Enough, Low, Full };
BOOST_DESCRIBE_ENUM(DiskSpace, Enough, Low, Full)

enum class Warning : std::uint8_t {
  DiskFull,
  EtcdFull,
  NoVipHolder,
  MemberDiskFull,
  DiskLow,
  MemberDiskLow,
  NodeListsDiffer,
  RestartPending
};

struct WarningKind {
  std::string_view code; // stable, for programs
  bool critical;
};
// In the order of Warning.
inline constexpr std::array<WarningKind, 8> kWarningKinds{{{"disk_full", true},
                                                           {"etcd_full", true},
                                                           {"no_vip_holder", true},
                                                           {"member_disk_full", true},
                                                           {"disk_low", false},
                                                           {"member_disk_low", false},
                                                           {"node_lists_differ", false},
                                                           {"restart_pending", false}}};

// Whole sentences, by Warning. Empty: that fault is absent.
using Warnings = std::array<FixedText<600>, kWarningKinds.size()>;

} // namespace weir::shmem
