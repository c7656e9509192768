// The watchdog uses the names of the etcd client without their namespace. It includes this header
// beside those of common/etcd/.
#pragma once

namespace weir::etcd {}

namespace weir::watchdog {
using namespace etcd;
} // namespace weir::watchdog
