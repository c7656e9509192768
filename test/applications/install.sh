#!/bin/bash
# Puts the applications of these tests in build/applications. ctest runs it before them.
set -euo pipefail
cd "$(dirname "$0")/../.."
. cmake/packages/install.sh
folder=$PWD/build/applications
mkdir -p "$folder"

# DAViCal is only unpacked, because its package depends on a web server.
install_packages applications
if [ ! -d "$folder/davical" ]; then
  available davical || apt_update
  work=$(mktemp -d "$folder/davical.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  (cd "$work" && apt-get -qq -o "APT::Sandbox::User=$(id -un)" download davical libawl-php)
  for package in "$work"/*.deb; do dpkg-deb --extract "$package" "$work/root"; done
  mv "$work/root" "$folder/davical"
fi

# PostGraphile 5 needs Node.js 22, which Debian 12 and 13 lack. Without it, that test is skipped.
install_npm_packages test/applications/package.json "$folder"
if [ ! -x "$folder/node/bin/node" ]; then
  rm -rf "$folder/node"
  if node -e 'process.exit(parseInt(process.versions.node) >= 22 ? 0 : 1)'; then
    mkdir -p "$folder/node/bin"
    ln -s "$(node -p process.execPath)" "$folder/node/bin/node"
  elif command -v micromamba >/dev/null; then
    micromamba create --yes --prefix "$folder/node" --override-channels --channel conda-forge nodejs=22 >/dev/null
  fi
fi
