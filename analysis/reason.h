// Why a statement runs where it does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>

namespace weir::lb {

enum class Reason : std::uint8_t {
#define REASON(name, text) name,
#include "common/shmem/views/reasons.def"
#undef REASON
};
inline constexpr std::size_t kReasonCount =
    std::initializer_list<Reason>{
#define REASON(name, text) Reason::name,
#include "common/shmem/views/reasons.def"
#undef REASON
    }
        .size();
const char* reason_text(Reason reason);
const char* reason_name(Reason reason);

} // namespace weir::lb
