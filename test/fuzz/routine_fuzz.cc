// The body of a function, as SQL, as PL/pgSQL and as text that no parser accepts.
#include <cstddef>
#include <cstdint>
#include <string>

#include "common/base/check.h"
#include "common/base/lsn.h"
#include "parser/guess.h"
#include "parser/routines/routine.h"
#include "parser/settings/setting_names.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir::parser;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const std::vector<std::string> arguments = {"v", ""};
  for (const Statement& code : {analyze_sql(text, arguments), guess_unsafe_text(text),
                                analyze_plpgsql({text, arguments, size % 2 == 0, size % 3 == 0})})
    WEIR_CHECK(code.code.parameters().empty() || !code.code.is_quiet());
  for (const std::string& name : named_settings(text)) WEIR_CHECK(is_custom_setting_name(name));
  for (const std::string& name : passed_names(text, "f")) WEIR_CHECK(!name.empty());
  const CodeEffects quoted = settings_in_strings(text);
  WEIR_CHECK(quoted.none() || quoted.has(Effect::SetsParameter));
  if (const auto lsn = weir::parse_lsn(text))
    WEIR_CHECK(weir::parse_lsn(weir::format_lsn(*lsn)) == lsn);
  return 0;
}
