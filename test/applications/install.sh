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

install_npm_packages test/applications/package.json "$folder"
