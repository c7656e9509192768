#!/bin/bash
# Unpacks a PostgreSQL that only Debian's experimental archive has. Its programs are then in FOLDER/bin.
#   test/versions/install_prerelease.sh VERSION FOLDER
set -euo pipefail
version=$1 folder=$2
"$(dirname "$0")/../../cmake/packages/unpack.sh" experimental "$(dpkg --print-architecture)" "$folder" \
  "postgresql-$version" libpq5/experimental libc6/testing "postgresql-client-$version"
chmod 755 "$folder"

# They need a newer C library than this machine has. The programs start each other, so a wrapper would not do.
loader=$(find "$folder/usr/lib" -mindepth 2 -maxdepth 2 -name 'ld-linux*')
programs=$folder/usr/lib/postgresql/$version/bin
for program in "$programs"/*; do
  patchelf --set-interpreter "$loader" --force-rpath --set-rpath "$(dirname "$loader")" "$program"
done
rm -f "$folder/bin"
ln -s "$programs" "$folder/bin"
