#!/bin/bash
# Builds the Containerfile with Podman in the root of build_root.sh, and saves it as FOLDER/images/pgweir.tar.
# An image of the same sources is kept.
#   test/kubernetes/build_image.sh FOLDER
set -euo pipefail
cd "$(dirname "$0")/../.."
. test/kubernetes/root.sh

# Tests, prose and the chart do not reach the image.
sources=$(find . \( -name '.?*' -o -name '*.md' -o -path ./build -o -path ./test -o -path ./doc -o -path ./packaging/helm \) -prune \
  -o -type f -print0 | LC_ALL=C sort -z | xargs -0 sha256sum | sha256sum)
stamp=$folder/images/pgweir.sources
if [ "$(cat "$stamp" 2>/dev/null)" = "$sources" ]; then
  echo "The image is up to date."
  exit
fi

rm -f "$stamp" "$folder/images/pgweir.tar"
cp /etc/hosts /etc/resolv.conf "$folder/root/etc/"
# This isolation needs no OCI runtime, so it does not depend on the layout of the machine's cgroups.
# Without --ulimit, Podman raises two limits, which root in a container may not do.
in_root podman build --isolation chroot --network host --ulimit "nofile=$(ulimit -Hn)" --ulimit "nproc=$(ulimit -Hu | sed s/unlimited/-1/)" \
  --pull=never --build-arg BASE=localhost/base:test --tag localhost/pgweir:test /src
in_root podman save --quiet --output /images/pgweir.tar localhost/pgweir:test
in_root podman image prune --force >/dev/null # the build stage, which would otherwise accumulate
echo "$sources" >"$stamp"
