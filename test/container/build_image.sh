#!/bin/bash
# Builds the Containerfile on a Debian 13 base from debootstrap, so that no registry is needed. Needs root.
#   test/container/build_image.sh FOLDER
# Leaves the image's files in FOLDER/rootfs and its settings in FOLDER/image.json. FOLDER also keeps the base.
# Environment: WEIR_DEBIAN_MIRROR (debootstrap's default).
set -euo pipefail
mkdir -p "$1"
folder=$(realpath "$1")
cd "$(dirname "$0")/../.."
if [ "$(id -u)" != 0 ] || ! type buildah debootstrap micromamba >/dev/null 2>&1; then
  echo "skipped: this needs root and micromamba, and buildah and debootstrap, which ./check --long containers installs"
  exit 77
fi
builder() { buildah --root "$folder/storage" --runroot "$folder/run" "$@"; }

if ! builder inspect --type image trixie-base >/dev/null 2>&1; then
  base=$folder/debootstrap
  rm -rf --one-file-system "$base"
  debootstrap --variant=minbase trixie "$base" ${WEIR_DEBIAN_MIRROR:+"$WEIR_DEBIAN_MIRROR"}
  # Debian's slim image lacks these too.
  rm -rf "$base"/usr/share/{doc,info,locale,man}/* "$base"/var/cache/apt/archives/*.deb "$base"/var/lib/apt/lists/*
  container=$(builder from scratch)
  builder add --quiet "$container" "$base" /
  builder config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin "$container"
  builder commit --quiet --rm "$container" trixie-base
  rm -rf --one-file-system "$base"
fi
container=$(builder from scratch)
builder add --quiet "$container" "$(command -v micromamba)" /bin/micromamba
builder commit --quiet --rm "$container" micromamba

# This isolation needs no OCI runtime, so it does not depend on the layout of the machine's cgroups.
builder build --isolation chroot --pull-never --layers --build-arg BASE=trixie-base --build-arg MICROMAMBA=micromamba --tag pgweir .
builder inspect --type image pgweir > "$folder/image.json"
container=$(builder from --pull-never pgweir)
rm -rf --one-file-system "$folder/rootfs"
cp -a "$(builder mount "$container")" "$folder/rootfs"
builder rm --all # including that of an interrupted build, which would keep its images in use
builder rmi --prune >/dev/null # the build stage, which would otherwise accumulate
echo "The image's files take $(du -sm --apparent-size "$folder/rootfs" | cut -f1) MiB."
