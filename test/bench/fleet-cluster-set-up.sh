#!/bin/bash
# Runs inside a private host that has its own /run. Gives Corosync and Pacemaker private directories and a fake fence
# device.
set -e
# Pacemaker and sbd fence their own host through the sysrq trigger, which no namespace confines, and sbd enables sysrq.
for path in /proc/sysrq-trigger /proc/sys/kernel; do
  [ ! -e $path ] || mount -o bind,ro $path $path
done
for folder in /dev/shm /var/lib/pacemaker /var/lib/corosync /var/log/pacemaker /var/log/corosync /etc/corosync; do
  mkdir -p "$folder"
  mount -t tmpfs -o mode=0755 tmpfs "$folder"
done
chmod 1777 /dev/shm
mkdir -p /run/lock /run/bench /run/resource-agents /run/crm
if getent passwd hacluster >/dev/null; then
  mkdir -p /var/lib/pacemaker/{blackbox,cib,cores,pengine}
  chown -R hacluster:haclient /var/lib/pacemaker /var/log/pacemaker /run/crm
fi
# The fake fence agent writes its target to fence-wanted, and succeeds once the benchmark has created fence-done.
mkdir -p /run/bench/sbin /run/bench/work
mount -t overlay overlay -o lowerdir=/usr/sbin,upperdir=/run/bench/sbin,workdir=/run/bench/work /usr/sbin
cat > /usr/sbin/fence_bench <<'FENCE'
#!/bin/sh
action=; victim=
while read -r line; do
  case $line in
    action=*|option=*) action=${line#*=} ;;
    port=*|nodename=*|plug=*) victim=${line#*=} ;;
  esac
done
case $action in
  off|reboot) echo "$victim" > /run/bench/fence-wanted
    for _ in $(seq 300); do [ -e /run/bench/fence-done ] && rm -f /run/bench/fence-done && exit 0; sleep 0.02; done; exit 1 ;;
  metadata) cat <<'META'
<?xml version="1.0" ?>
<resource-agent name="fence_bench" shortdesc="Power switch of the bench">
<longdesc>Power switch of the bench</longdesc>
<parameters>
<parameter name="action" required="1"><getopt mixed="-o"/><content type="string" default="reboot"/><shortdesc lang="en">Action</shortdesc></parameter>
<parameter name="port" required="0"><getopt mixed="-n"/><content type="string"/><shortdesc lang="en">Host</shortdesc></parameter>
</parameters>
<actions><action name="reboot"/><action name="off"/><action name="on"/><action name="status"/><action name="monitor"/><action name="list"/><action name="metadata"/></actions>
</resource-agent>
META
  ;;
esac
exit 0
FENCE
chmod 755 /usr/sbin/fence_bench
