#!/bin/bash
# Runs a test program with WEIR_SEED, or else with a random seed, in every variable that sets one.
#   test/seeds/with_new_seed.sh PROGRAM
set -euo pipefail
seed=${WEIR_SEED:-$((SRANDOM % 1000000000))}
echo "To repeat this run, set WEIR_SEED=$seed"
seconds=20
export WEIR_SEED=$seed WEIR_STATE_SEED=$seed RC_PARAMS=seed=$seed
export WEIR_HISTORY=$seed:$seconds WEIR_INTERLEAVING=$seed:$seconds WEIR_PIPELINING=$seed:$seconds WEIR_STREAMS=$seed:$seconds
case ${1##*/} in
  compare) exec "$1" --seed "$seed" --statements 20000 ;;
  *) exec "$1" --gtest_filter='-CatalogServer.*' ;; # that suite needs a database from its caller
esac
