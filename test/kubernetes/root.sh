# shellcheck shell=bash
# Sourced by the scripts in this folder. Their first argument, relative to the checkout, is the folder that keeps the root and the images.

if [ "$(id -u)" != 0 ] || ! type debootstrap micromamba >/dev/null 2>&1; then
  echo "skipped: this needs root, debootstrap and micromamba. Debian does not package micromamba"
  exit 77
fi
mkdir -p "${1:?usage: $0 FOLDER}"/{images,logs}
folder=$(realpath "$1")

# in_root COMMAND...: runs it in FOLDER/root, with the checkout in /src, and FOLDER's images and logs in /images and /logs.
# The namespaces take all mounts and processes with them when it ends.
in_root() {
  # shellcheck disable=SC2016 # expanded by the inner shell
  unshare --mount --pid --fork --kill-child bash -ec '
    checkout=$PWD
    mount --bind "$0/root" "$0/root"
    cd "$0/root"
    mkdir -p src images logs old-root
    mount --bind -o ro "$checkout" src
    mount --bind ../images images
    mount --bind ../logs logs
    mount -t proc proc proc
    mount -t sysfs sysfs sys
    mount -t tmpfs -o mode=755 tmpfs run
    mount -t tmpfs -o mode=755 tmpfs dev
    cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} dev
    mkdir dev/pts
    mkdir -m 1777 dev/shm
    pivot_root . old-root
    umount --lazy /old-root
    exec env -i HOME=/root LANG=C.UTF-8 PATH=/usr/sbin:/usr/bin:/opt/kubernetes/bin PODMAN_IGNORE_CGROUPSV1_WARNING=1 "$@"
  ' "$folder" "$@"
}
