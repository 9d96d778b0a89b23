#!/bin/bash
# Prepares a lab machine (machine.ts) and starts systemd. The root file system is the test machine's, read-only.
set -e
export PATH=/usr/sbin:/usr/bin HOME=/run NO_COLOR=1
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t tmpfs -o mode=755 tmpfs /run
mount -t hostfs -o "$LAB" hostfs "$LAB"

# Changes to /etc, /usr, /var/lib and /var/log go to the system disk.
system=/run/system
mkdir -p $system /run/lock /dev/{pts,shm}
mount -t ext4 -o noatime /dev/ubdp $system
mkdir -p $system/{etc,usr}/{upper,work} $system/var/{lib,log}
"$PACKAGES/usr/bin/busybox" insmod "$PACKAGES"/usr/lib/uml/modules/*/kernel/fs/overlayfs/overlay.ko
for name in etc usr; do
  mount -t overlay -o "lowerdir=$PACKAGES/$name:/$name,upperdir=$system/$name/upper,workdir=$system/$name/work" overlay /$name
done
for path in /var/lib /var/log; do mount --bind $system$path $path; done
for path in /var/cache /mnt /srv /dev/shm; do mount -t tmpfs tmpfs $path; done
# PrivateTmp needs both directories writable. They keep their content, since the checkout may be there.
for path in /tmp /var/tmp; do
  mkdir -p $system$path/{upper,work}
  chmod 1777 $system$path/upper
  mount -t overlay -o "lowerdir=$path,upperdir=$system$path/upper,workdir=$system$path/work" overlay $path
done
mount -t devpts devpts /dev/pts
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
ln -s fd/1 /dev/stdout
ln -s fd/2 /dev/stderr
mkdir -m 1777 /run/tmp

echo "$NAME" >/etc/hostname
printf '%s: files\n' passwd group hosts services protocols rpc >/etc/nsswitch.conf
cp "$LAB/hosts" /etc/hosts
ln -sf "$NODE" /usr/bin/node
ip -batch - <<LINKS
link set lo up
address add $ADDRESS/24 dev eth0
link set eth0 up
LINKS

# systemd sees only the distribution's units for devices and storage, because the others are the test machine's.
units=/run/units
mkdir -p $units
for name in systemd-{udevd,journald}.service systemd-{udevd-control,udevd-kernel,journald,journald-dev-log}.socket \
  {dm-event,multipathd}.{service,socket} drbd.service; do
  ln -s /usr/lib/systemd/system/$name $units
done
for name in sysinit basic; do printf '[Unit]\nDefaultDependencies=no\n' >$units/$name.target; done
# Only a machine that starts multipathd has its udev rules.
mkdir -p /run/udev/rules.d
for rule in /usr/lib/udev/rules.d/*{mpath,multipath,kpartx}*; do ln -s /dev/null "/run/udev/rules.d/${rule##*/}"; done
# On a host, kmod-static-nodes creates this node, whose first use loads the module.
mkdir /dev/mapper
mknod /dev/mapper/control c 10 236
printf '%032x\n' "${ADDRESS##*.}" >/etc/machine-id

# The command server: each connection sends the path of a script and receives its exit status. Output goes to files,
# because a daemon may keep it open.
echo 'read -r job; setsid bash -e "$job" </dev/null >"$job.out" 2>"$job.err"; echo $?' >/run/serve
cat >$units/lab.service <<UNIT
[Unit]
Wants=systemd-udevd.service systemd-journald.socket dm-event.socket
After=systemd-udevd.service
[Service]
Environment=PATH=$PATH HOME=/run NO_COLOR=1 TMPDIR=/run/tmp
TasksMax=infinity
ExecStart=/usr/bin/busybox nc -ll -p 23 -e /usr/bin/env --default-signal sh /run/serve
ExecStartPost=/bin/sh -c 'echo lab machine is up >/dev/console'
UNIT
# The empty variable keeps systemd from taking a container's marker file in the root directory for its own.
export container= SYSTEMD_UNIT_PATH=/run/systemd/transient:$units SYSTEMD_GENERATOR_PATH=/nonexistent
exec /usr/lib/systemd/systemd --unit=lab.service --log-target=console
