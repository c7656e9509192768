#!/bin/bash
# Builds the libFuzzer drivers with ASan and UBSan, and runs each for a time, one on each core.
#   test/fuzz/run.sh [SECONDS [NAME...]]     default: 300 s for every target
# New inputs, logs and the inputs that crash stay in build/fuzz/runs/NAME. Exits with 1 after a finding.
set -euo pipefail
cd "$(dirname "$0")/../.."
. cmake/packages/install.sh

seconds=${1:-300}
names=("${@:2}")
[ ${#names[@]} -gt 0 ] || mapfile -t names < <(basename -s _fuzz.cc test/fuzz/*_fuzz.cc)

install_packages build check clang
cmake --preset fuzz --log-level=WARNING -DWEIR_TESTS=ON >/dev/null
cmake --build --preset fuzz -j "$(nproc)" --target "${names[@]/#/fuzz_}"

fuzz() {
  local folder=build/fuzz/runs/$2
  mkdir -p "$folder/corpus"
  if UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1 "build/fuzz/fuzz_$2" -max_total_time="$1" -timeout=20 \
    -artifact_prefix="$folder/" "$folder/corpus" "test/fuzz/corpus/$2" >"$folder/log" 2>&1; then
    echo "$2: $(tail -n 1 "$folder/log")"
  else
    echo "$2: FAILED; see $folder/log"
    return 1
  fi
}
export -f fuzz
# shellcheck disable=SC2016 # the inner shell expands its arguments
printf '%s\n' "${names[@]}" | xargs -P "$(nproc)" -n 1 bash -c 'fuzz "$0" "$1"' "$seconds" || exit 1
