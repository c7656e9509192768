# Installs missing Debian packages. Sourced by ./check and ./quickstart; works on Debian 12 and 13 and their derivatives, as root or with sudo.

say() { printf '\n== %s\n' "$*"; }
die() { printf '%s: %s\n' "${0##*/}" "$*" >&2; exit 1; }

as_root() {
  if [ "$(id -u)" = 0 ]; then "$@"
  elif command -v sudo >/dev/null; then sudo -- "$@"
  else die "'$*' needs root: run as root or install sudo"
  fi
}

installed() { [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]; }
available() { [ -n "$(apt-cache show --no-all-versions "$1" 2>/dev/null)" ]; }

apt_update() {
  [ -z "${packages_updated:-}" ] || return 0
  packages_updated=1
  as_root env DEBIAN_FRONTEND=noninteractive apt-get -qq update
}

# The first of the alternatives that is installed, else the first that apt knows.
choose_package() {
  local name
  for name in "$@"; do if installed "$name"; then echo "$name"; return; fi; done
  for name in "$@"; do if available "$name"; then echo "$name"; return; fi; done
  echo "$1"
}

# missing_packages LIST...: one line a package of the lists that is not installed, alternatives separated by blanks
missing_packages() {
  local list line name
  for list in "$@"; do
    while IFS= read -r line; do
      line=${line%%#*}; line=${line//|/ }
      [ -n "${line// /}" ] || continue
      for name in $line; do if installed "$name"; then continue 2; fi; done
      echo "$line"
    done < "$packages_dir/$list.txt"
  done
}

# install_packages LIST...: lists are files beside this one
install_packages() {
  command -v dpkg-query >/dev/null || die "this needs Debian or a derivative, such as Ubuntu. For other systems, see doc/installation.md"
  local missing=() line
  mapfile -t missing < <(missing_packages "$@" | sort -u)
  [ ${#missing[@]} -gt 0 ] || return 0
  say "Installing ${#missing[@]} Debian packages"
  apt_update
  local chosen=()
  # shellcheck disable=SC2086 # a line is a list of alternatives
  for line in "${missing[@]}"; do chosen+=("$(choose_package $line)"); done
  printf '%s ' "${chosen[@]}"; echo
  apt_install "${chosen[@]}"
}

# The services that start at boot, under systemd or SysV init. Those of the system itself are left out.
enabled_services() {
  find "$system_root"/etc/systemd/system "$system_root"/etc/rc2.d -type l \
    \( -path '*.wants/*.service' -o -name 'S[0-9][0-9]*' \) -printf '%f\n' 2>/dev/null |
    sed -E -e 's/\.service$//; s/^S[0-9]{2}//' -e '/^(systemd-|getty@|dbus$)/d' | sort -u || true
}

disable_service() {
  if [ -x "$system_root/etc/init.d/$1" ]; then as_root update-rc.d "$1" disable; fi
  as_root find "$system_root"/etc/systemd/system -type l -path "*.wants/$1.service" -delete
}

# without_services COMMAND...: Debian starts and enables the service of each package that it installs. The demo and the
# tests run their own servers, so this starts none, and disables those that COMMAND has enabled.
without_services() (
  policy=$system_root/usr/sbin/policy-rc.d
  before=$(enabled_services)
  if [ ! -e "$policy" ]; then # otherwise the machine's owner decides what starts
    trap 'as_root rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' | as_root install -m 755 /dev/stdin "$policy"
  fi
  status=0
  ("$@") || status=$?
  for service in $(comm -13 <(echo "$before") <(enabled_services)); do
    echo "Disabling the service $service, which its package has enabled"
    disable_service "$service" || echo "warning: the service $service is still enabled" >&2
  done
  exit $status
)

apt_install() { without_services apt_get_install "$@"; }
apt_get_install() {
  as_root env DEBIAN_FRONTEND=noninteractive apt-get -y -q --no-install-recommends install "$@" |
    sed -u -n -e '/^Need to get/p' -e '/^Setting up/p' -e '/^E:/p'
  [ "${PIPESTATUS[0]}" = 0 ] || die "apt-get could not install: $*"
}

# install_npm_packages MANIFEST FOLDER: installs the versions of the lock file beside a package.json in FOLDER/node_modules.
install_npm_packages() {
  local manifest=$1 lock=${1%.json}-lock.json folder=$2
  if cmp -s "$lock" "$folder/installed.json"; then return 0; fi
  say "Installing the npm packages of $manifest"
  mkdir -p "$folder"
  cp "$manifest" "$lock" "$folder"
  npm ci --engine-strict --loglevel=error --no-audit --no-fund --ignore-scripts --prefix "$folder" ||
    die "npm could not install the packages of $manifest"
  cp "$lock" "$folder/installed.json"
}

system_root= # the test of this file sets it
packages_dir=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
