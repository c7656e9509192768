#!/bin/bash
# Runs kubernetes_test.py on the results of build_root.sh and build_image.sh, and leaves the logs in FOLDER/logs.
#   test/kubernetes/run.sh FOLDER [UNITTEST_ARGUMENT...]
# The cluster's root user is an unprivileged ID, so it cannot change a setting of the machine. Its network has no uplink.
set -euo pipefail
cd "$(dirname "$0")/../.."
. test/kubernetes/root.sh
shift

first_id=1900000000 # above the ranges of /etc/subuid and systemd-nspawn
hierarchy=$(findmnt --types cgroup2 --noheadings --first-only --output TARGET) || {
  echo "skipped: this needs a mounted cgroup2 file system"
  exit 77
}
cgroup=$hierarchy$(sed -n 's/^0:://p' /proc/self/cgroup)/pgweir-kubernetes-$$

remove_cgroup() {
  echo 1 >"$cgroup/cgroup.kill"
  while grep -q 'populated 1' "$cgroup/cgroup.events"; do sleep 0.1; done
  find "$cgroup" -depth -type d -delete
}

# After a SIGKILL, such as ctest's at a timeout, an earlier run could not remove its cgroup.
for earlier in "${cgroup%-*}"-*; do
  if [ -d "$earlier" ] && [ ! -d "/proc/${earlier##*-}" ]; then cgroup=$earlier remove_cgroup; fi
done
mkdir "$cgroup"
trap remove_cgroup EXIT
chown "$first_id" "$cgroup" "$cgroup"/cgroup.{procs,threads,subtree_control}
find "$folder/logs" -mindepth 1 -delete
chown "$first_id" "$folder/logs"

(
  echo "$BASHPID" >"$cgroup/cgroup.procs"
  # bash stays as the first process, because it reaps orphans.
  # shellcheck disable=SC2016 # expanded by the inner shell
  in_root unshare --map-users "0:$first_id:65536" --map-groups "0:$first_id:65536" --setuid 0 --setgid 0 \
    --mount --net --pid --cgroup --uts --ipc --fork --mount-proc \
    bash -c 'python3 -B -u /src/test/kubernetes/kubernetes_test.py "$@"; exit $?' - "$@"
) &
wait $! # unlike a command in the foreground, this lets a signal start the cleanup at once
