/**
 * What an administrator does to a guest. The same script runs on the guest's host in the fleet and on the twin's host.
 * `$G` is the guest, `$D` the directory of its disk, `$S` its shared directory, and `$N` the number of the step.
 */
import type { GuestKind } from "./guest.ts";

export interface Operation {
  readonly script: string;
  /** @default "running" */
  readonly power?: "off" | "any";
  /** At least one of these steps must have come before. */
  readonly after?: readonly string[];
  readonly firmware?: GuestKind["firmware"];
  /** The operation is drawn at most once, because a revert to policy would change the outcome of a repetition. */
  readonly once?: true;
  /** The operation leaves a job running, which this script ends. */
  readonly end?: string;
}

const both = "$G --live --config";
const mac = "52:54:00:00:00:01";
const top = "$(virsh domblklist $G | awk '/vda/ { print $2 }')";
const overlay = "virsh snapshot-create-as $G s$N --disk-only --atomic --diskspec vda,file=$D/overlay$N";
const overlays = ["overlay", "external-snapshot"];
const lastSnapshot = "$(virsh snapshot-list $G --internal --name | grep . | tail -n 1)";
const lastCheckpoint = "$(virsh checkpoint-list $G --name | grep . | tail -n 1)";
const copy = "virsh blockcopy $G vda $D/copy$N --format qcow2 --transient-job --wait";
const backup = (more = "") => `
  echo "<domainbackup mode='pull'>${more}<server transport='unix' socket='/var/lib/libvirt/qemu/$G.sock'/></domainbackup>" > /run/$G.backup
  echo "<domaincheckpoint><name>c$N</name></domaincheckpoint>" > /run/$G.checkpoint
  virsh backup-begin $G /run/$G.backup /run/$G.checkpoint`;
const edit = (expression: string) => `virsh dumpxml --inactive $G | sed "${expression}" | virsh define /dev/stdin`;
const nic = `echo "<interface type='user'><mac address='${mac}'/><model type='virtio'/><rom enabled='no'/></interface>" |`;
export const qemuIo = "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend";

export const operations: Readonly<Record<string, Operation>> = {
  write: { script: `virsh qemu-monitor-command $G --hmp "${qemuIo} \\"write -f -P $N $((N * 64))k 4k\\""` },
  "set-variable": { script: "virsh send-key $G --holdtime 1 $((N + 1))", firmware: "uefi" },
  describe: { script: "virsh desc $G --config step $N", power: "any" },
  retitle: { script: `virsh desc ${both} --title step $N` },
  annotate: { script: `virsh metadata ${both} urn:site --key site --set "<step>$N</step>"` },
  "resize-memory": { script: "virsh setmaxmem $G 12M --config", power: "any" },
  balloon: { script: "virsh setmem $G 6M --config", power: "any" },
  "add-cpu": { script: "virsh setvcpus $G 2 --maximum --config", power: "any" },
  "pin-cpu": { script: "virsh vcpupin $G 0 0 --config; virsh emulatorpin $G 0 --config", power: "any" },
  "add-iothread": { script: `virsh iothreadadd ${both} $N` },
  "on-crash": { script: "virsh set-lifecycle-action $G crash restart --config", power: "any" },
  "limit-disk": { script: `virsh blkdeviotune ${both} vda --total-iops-sec $((N * 10000))` },
  "attach-disk": {
    script: `qemu-img create -q -f qcow2 $D/second 1M; virsh attach-disk ${both} $D/second vdb --subdriver qcow2`,
    once: true,
  },
  "detach-disk": { script: `virsh detach-disk ${both} vdb`, after: ["attach-disk"] },
  "attach-nic": { script: `${nic} virsh attach-device ${both} /dev/stdin`, once: true },
  "unplug-cable": { script: `virsh domif-setlink $G ${mac} down`, after: ["attach-nic"] },
  "detach-nic": { script: `virsh detach-interface ${both} user`, after: ["attach-nic"] },
  eject: { script: `virsh change-media ${both} hdc --eject; rm $S/installer.iso`, once: true },
  insert: { script: `truncate -s 64K $S/tools$N.iso; virsh change-media ${both} hdc $S/tools$N.iso --update` },
  pause: { script: "virsh suspend $G; virsh resume $G" },
  reset: { script: "virsh reset $G" },
  grow: { script: "virsh blockresize $G vda $((N + 1))M" },
  snapshot: { script: "virsh snapshot-create-as $G s$N", firmware: "bios", power: "any" },
  revert: { script: `virsh snapshot-revert $G ${lastSnapshot} --force --running`, after: ["snapshot"] },
  "delete-snapshot": { script: `virsh snapshot-delete $G ${lastSnapshot}`, after: ["snapshot"], power: "any" },
  "external-snapshot": { script: overlay, power: "any" },
  overlay: { script: `${overlay} --no-metadata` },
  commit: { script: "virsh blockcommit $G vda --active --pivot", after: overlays },
  pull: { script: "virsh blockpull $G vda --wait", after: overlays },
  copy: { script: `${copy} --pivot` },
  checkpoint: { script: "virsh checkpoint-create-as $G c$N" },
  "delete-checkpoint": { script: `virsh checkpoint-delete $G ${lastCheckpoint}`, after: ["checkpoint", "backup"] },
  backup: { script: `${backup()}; virsh domjobabort $G` },
  "incremental-backup": {
    script: `${backup(`<incremental>${lastCheckpoint}</incremental>`)}; virsh domjobabort $G`,
    after: ["checkpoint", "backup"],
  },
  "begin-backup": { script: backup(), end: "virsh domjobabort $G" },
  "begin-copy": { script: copy, end: "virsh blockjob $G vda --pivot" },
  "begin-commit": {
    script: "virsh blockcommit $G vda --active --wait",
    after: overlays,
    end: "virsh blockjob $G vda --pivot",
  },
  "restore-disk": {
    script: `disk=${top}; cp $disk $disk.new; qemu-io -c "write -P $N 0 4k" $disk.new; mv $disk.new $disk`,
    power: "off",
  },
  "move-disk": { script: `disk=${top}; cp $disk $D/moved$N; ${edit("s,$disk',$D/moved$N',")}`, power: "off" },
  "restore-variables": {
    script: `file=$(virsh dumpxml $G | grep -o '/var/lib/libvirt/qemu/nvram/[^<]*')
      printf $N > $file.backup; truncate -s 64K $file.backup; mv $file.backup $file`,
    firmware: "uefi",
    power: "off",
  },
};

/** The commands of `virsh help` for domains, snapshots, checkpoints and backups that no step uses, by reason. */
export const undrawnCommands: Readonly<Record<string, string>> = {
  "It only reads.": `backup-dumpxml checkpoint-dumpxml checkpoint-info checkpoint-parent console cpu-stats domdisplay
    domfsinfo domhostname domid domjobinfo domlaunchsecinfo domname domuuid domxml-from-native domxml-to-native dump
    get-user-sshkeys guestinfo iothreadinfo managedsave-dumpxml migrate-getmaxdowntime migrate-getspeed await
    qemu-monitor-event save-image-dumpxml screenshot snapshot-dumpxml snapshot-info snapshot-parent ttyconsole
    vcpucount vcpuinfo vncdisplay domdirtyrate-calc domthrottlegroupinfo domthrottlegrouplist`,
  "It makes the same libvirt call as a command that is drawn.": `attach-interface checkpoint-create checkpoint-edit
    detach-device detach-device-alias edit snapshot-create snapshot-current snapshot-edit update-device`,
  "It changes an element of the definition, as drawn commands do, and needs cgroups or devices that the test lacks.": `
    blkiotune domiftune iothreaddel iothreadpin iothreadset memtune numatune perf schedinfo setvcpu
    update-memory-device domsetlaunchsecstate domthrottlegroupset domthrottlegroupdel`,
  "It acts inside the guest's operating system, which the test guest lacks.": `domfsfreeze domfsthaw domfstrim
    dompmsuspend dompmwakeup guestvcpus inject-nmi qemu-agent-command reboot set-user-password set-user-sshkeys shutdown`,
  "It sets something that ends with the process or the connection.": `dom-fd-associate domblkthreshold
    guest-agent-timeout domdisplay-reload migrate-compcache migrate-postcopy migrate-setmaxdowntime migrate-setspeed`,
  "Policy states whether a guest exists and runs, so a fleet differs by design.": `autostart create undefine save
    restore save-image-define save-image-edit managedsave-define managedsave-edit managedsave-remove`,
  "A single host has no counterpart. The migration tests cover it.": "migrate",
  "The QEMU driver does not support it.": "lxc-enter-namespace qemu-attach send-process-signal",
};
