#!/bin/bash
# Tests the checked-out commit, builds its packages and source archive with checksums in build/packages, and tags it.
#   sudo packaging/release.sh
# It takes several hours, stops at the first failure, and publishes nothing.
# Beforehand, set the version in CMakeLists.txt and the date in NEWS.md.
set -euo pipefail
cd "$(dirname "$0")/.."
. cmake/packages/install.sh

[ $# = 0 ] || { sed -n '2,5s/^# \{0,1\}//p' packaging/release.sh; exit 2; }
version=$(sed -n 's/^project(pgweir VERSION \([0-9.]*\).*/\1/p' CMakeLists.txt)
commit=$(git rev-parse HEAD)

require_unchanged_tree() {
  [[ -z $(git status --porcelain) && $(git rev-parse HEAD) = "$commit" ]] || die "the files differ from commit $commit"
}

require_unchanged_tree
[ -z "$(git tag --list "v$version")" ] || die "the tag v$version exists; raise the version in CMakeLists.txt"
[[ $(grep -A2 -xF "## $version" NEWS.md | tail -1) =~ ^[0-9]{4}-[0-9]{2}-[0-9]{2} ]] ||
  die "the section \"$version\" of NEWS.md must begin with the date of the release"

.ci/run
./check --long
for release in bookworm trixie; do test/install/fresh_root.sh "$release" --check; done
test/fuzz/run.sh

rm -rf build/package-* build/packages # the linked libraries are downloaded again, with their fixes
./package
require_unchanged_tree
git archive --prefix="pgweir-$version/" --output="build/packages/pgweir-$version-source.tar.gz" HEAD
(cd build/packages && sha256sum pgweir* >SHA256SUMS)
git tag --annotate "v$version" --message="pgweir $version" --message="$(cat build/packages/SHA256SUMS)"

say "Publish build/packages and the tag v$version, which records the checksums"
echo "Then write ${commit:0:8} to test/guarantees/previous_release.txt, and add its samples: see test/samples/README.md."
