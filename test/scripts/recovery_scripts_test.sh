#!/bin/sh
# The scripts for online recovery check their arguments, and pass them to `pgweir rejoin`.
#
# They run here with a PATH that has only tools that read, and stand-ins for pgweir and ssh that record their calls.
set -eu
export LC_ALL=C
etc=$(cd "$(dirname "$0")/../../etc" && pwd)
folder=$(mktemp -d "${TMPDIR:-/tmp}/pgweir-scripts.XXXXXX")
case $folder in */pgweir-scripts.??????) ;; *) exit 1 ;; esac
trap 'rm -r "$folder"' EXIT
mkdir "$folder/tools"
cp "$etc/recovery_1st_stage.sample" "$etc/pgpool_remote_start.sample" "$folder"

for tool in hostname id; do ln -s "$(command -v $tool)" "$folder/tools/$tool"; done
for tool in pgweir ssh; do
  printf '%s\n' '#!/bin/sh' "echo \"$tool \$*\" >>'$folder/called'" >"$folder/tools/$tool"
  chmod 755 "$folder/tools/$tool"
done
mkdir "$folder/home" "$folder/standby"

as=''
if [ "$(id -u)" = 0 ]; then
  as='/usr/bin/setpriv --reuid=65534 --regid=65534 --clear-groups'
  chown -Rh 65534:65534 "$folder"
fi

failures=0
wrong() { echo "FAILED: $*"; failures=$((failures + 1)); }
try() { # SCRIPT ARGUMENTS...
  script=$1
  shift
  rm -f "$folder/called"
  # shellcheck disable=SC2086 # words
  (cd "$folder/home" && PATH=$folder/tools exec $as /bin/sh "$folder/$script.sample" "$@") >"$folder/output" 2>&1 </dev/null
}
refuses() { # MESSAGE SCRIPT ARGUMENTS...
  message=$1
  shift
  ! try "$@" || wrong "not refused: $*"
  grep -qF -- "$message" "$folder/output" || wrong "$* says $(cat "$folder/output"), not $message"
  [ ! -e "$folder/called" ] || wrong "$* ran $(cat "$folder/called")"
}
stage() { # MESSAGE DIRECTORY [HOST [NODE [PORT]]]
  refuses "$1" recovery_1st_stage "$folder/primary" "${3-localhost}" "$2" 5432 "${4-1}" "${5-5433}" localhost
}

refuses 'needs 7 arguments' recovery_1st_stage
refuses 'needs 7 arguments' recovery_1st_stage "$folder/primary" localhost "$folder/standby"
for path in '' / // /. /.. . .. ./standby ../standby standby '~' /home /tmp "$folder/" "$folder//standby" "$folder/standby/" "$folder/./standby" "$folder/home/../standby" \
  "$folder/standby;rm" "$folder/stand by" "$folder/*" "'$folder/standby'" "\$HOME/x" "-rf" "$folder/standby
/"; do
  stage '" is not a valid ' "$path"
  refuses 'is not a valid ' recovery_1st_stage "$path" localhost "$folder/standby" 5432 1 5433 localhost
done
for host in '' -oProxyCommand=x 'a b' "a'b" 'a;b' 'a$b'; do
  stage 'is not a valid host' "$folder/standby" "$host"
  refuses 'is not a valid host' pgpool_remote_start "$host" "$folder/standby"
done
stage 'is not a valid node number' "$folder/standby" localhost ''
stage 'is not a valid port' "$folder/standby" localhost 1 '5433 x'
for path in '' / . standby "$folder/stand by"; do refuses "$path" pgpool_remote_start localhost "$path"; done
if [ -n "$as" ]; then
  was=$as as=''
  stage 'must not run as root' "$folder/standby"
  refuses 'must not run as root' pgpool_remote_start localhost "$folder/standby"
  as=$was
fi

calls() { # TEXT SCRIPT ARGUMENTS...
  text=$1
  shift
  try "$@" || wrong "$* fails: $(cat "$folder/output")"
  grep -qF -- "$text" "$folder/called" || wrong "$* runs $(cat "$folder/called"), not $text"
}
set -- "$folder/primary" localhost "$folder/standby" 5432 1 5433 localhost
rejoin="pgweir rejoin --no-start --unit-optional -D $folder/standby --node 1 --port 5433 --primary [localhost]:5432"
calls "$rejoin --full-copy --keep always" recovery_1st_stage "$@"
sed 's/^rewind=no$/rewind=yes/' "$folder/recovery_1st_stage.sample" >"$folder/rewinding.sample"
calls "$rejoin --keep auto" rewinding "$@"
touch "$folder/standby/standby.signal"
calls "$rejoin --full-copy --keep always" rewinding "$@"
calls "pgweir rejoin --start-only --unit-optional -D $folder/standby" pgpool_remote_start localhost "$folder/standby"
calls 'ssh -T -o BatchMode=yes postgres@db1' recovery_1st_stage "$folder/primary" db1 "$folder/standby" 5432 1 5433 db0
rm "$folder/tools/pgweir"
stage 'pgweir is not installed' "$folder/standby"

echo "$failures failures"
[ "$failures" = 0 ]
