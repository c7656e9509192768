#!/bin/bash
# Unpacks packages of a Debian release, with their dependencies, into a new folder. apt checks Debian's signatures.
# It needs no root, installs nothing, and leaves the machine's package sources alone.
#   cmake/packages/unpack.sh RELEASE ARCHITECTURE FOLDER PACKAGE...
# FOLDER/packages.txt lists the versions. Environment: WEIR_DEBIAN_MIRROR and WEIR_DEBIAN_SECURITY_MIRROR (the machine's).
set -euo pipefail
release=$1 architecture=$2 folder=$(realpath -m "$3")
shift 3

# mirror LABEL PATH: the machine's mirror of that archive. Debian's derivatives have none.
mirror() {
  # shellcheck disable=SC2016 # a placeholder of apt
  apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' "Label: $1" | sed -n 1p | grep . || echo "http://deb.debian.org/$2"
}

work=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{lists/partial,cache/archives/partial,empty,root}
signed='deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]'
archive=${WEIR_DEBIAN_MIRROR:-$(mirror Debian debian)}
echo "$signed $archive $release main" >"$work/sources.list"
if [ "$release" = experimental ]; then
  echo "$signed $archive testing main" # for the dependencies; select its packages with PACKAGE/experimental
else
  echo "$signed ${WEIR_DEBIAN_SECURITY_MIRROR:-$(mirror Debian-Security debian-security)} $release-security main"
fi >>"$work/sources.list"

# The machine's proxy settings apply, but not its hooks, which expect to run as root on the machine's own packages.
cat >"$work/apt.conf" <<SETTINGS
#clear APT::Update;
#clear DPkg;
#clear Acquire::IndexTargets::deb::DEP-11;
#clear APT::Architectures;
APT { Architecture "$architecture"; Architectures { "$architecture"; }; Default-Release ""; Sandbox::User "$(id -un)"; };
Acquire { Languages "none"; http::Timeout "20"; };
Dir::Etc { SourceList "$work/sources.list"; SourceParts "$work/empty"; Preferences "/dev/null"; PreferencesParts "$work/empty"; };
Dir::State { Lists "$work/lists"; status "/dev/null"; extended_states "$work/extended_states"; };
Dir::Cache "$work/cache";
Debug::NoLocking "true";
SETTINGS
apt-get -qq -c "$work/apt.conf" --error-on=any update
apt-get -qq -c "$work/apt.conf" --download-only --no-install-recommends install "$@" >/dev/null

for package in "$work"/cache/archives/*.deb; do
  dpkg-deb --extract "$package" "$work/root"
  dpkg-deb --show "$package" >>"$work/root/packages.txt"
done
# An absolute link would lead to this machine's file.
find "$work/root" -type l -lname '/*' -print0 | while IFS= read -rd '' link; do
  ln -sfnr "$work/root$(readlink "$link")" "$link"
done
rm -rf "$folder"
mv "$work/root" "$folder"
