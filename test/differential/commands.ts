/** Berth's own commands, each with its equivalent on plain libvirt. The variables are those of `operations.ts`. */
import type { GuestKind } from "./guest.ts";

/** A guest before a step. */
export interface Situation extends GuestKind {
  readonly steps: readonly string[];
  readonly isOff: boolean;
}

export interface Command {
  line(before: Situation): string;
  twin(before: Situation): string;
  /** @default always */
  applies?(before: Situation): boolean;
  /** Whether Berth must refuse it, and change nothing, because the disk is encrypted. @default never */
  isRefused?(before: Situation): boolean;
}

const isExternal = ({ firmware, image }: Situation) => firmware === "uefi" || image === "raw";
const isEncrypted = ({ image }: Situation) => image === "luks";
const size = ({ steps }: Situation) => `${steps.length + 2}M`;

/** Returns the number of the step that took the current snapshot, or 0. */
function current(before: Situation): number {
  const taken: number[] = [];
  for (const [index, step] of before.steps.entries()) {
    if (step === "berth-snapshot" && !isEncrypted(before)) taken.push(index + 1);
    if (step === "berth-delete-snapshot") taken.pop();
  }
  return taken.at(-1) ?? 0;
}

const since = (before: Situation) => before.steps.slice(current(before)).join(" ");
const eachDisk = (script: string) => `virsh domblklist $G | grep ' vd' | while read target file; do ${script}; done`;

function revertScript(before: Situation): string {
  const name = `s${current(before)}`;
  if (!isExternal(before))
    return before.isOff
      ? eachDisk(`qemu-img snapshot -a ${name} $file`)
      : `virsh snapshot-revert $G ${name} --force --running`;
  const field = (label: string) => `$(qemu-img info $file | sed -n 's/^${label}: //p')`;
  const create = `qemu-img create -f qcow2 -b ${field("backing file")} -F ${field("backing file format")} $file`;
  const script = eachDisk(`case $file in *.${name}.qcow2) ${create};; esac`);
  return before.isOff ? script : `virsh destroy $G; ${script}; virsh start $G`;
}

export const commands: Readonly<Record<string, Command>> = {
  "berth-grow": {
    line: (before) => `set $G --disk ${size(before)}`,
    twin: (before) =>
      before.isOff
        ? eachDisk(`[ $target != vda ] || qemu-img resize $file ${size(before)}`)
        : `virsh blockresize $G vda ${size(before)}`,
    isRefused: (before) => isEncrypted(before) && before.isOff,
  },
  "berth-add-cpu": {
    line: () => "set $G --cpus 2",
    twin: () => "virsh setvcpus $G 2 --maximum --config; virsh setvcpus $G 2 --config",
    applies: ({ isOff, steps }) => !isOff && !steps.includes("berth-add-cpu"),
  },
  "berth-attach": {
    line: () => "attach $G --disk 1M",
    twin: () =>
      `qemu-img create -f qcow2 $D/$G-vdb.qcow2 1M
      echo "<disk type='file'><driver type='qcow2' discard='unmap'/><source file='$D/$G-vdb.qcow2'/>
        <target dev='vdb'/><serial>berth-vdb</serial></disk>" | virsh attach-device $G /dev/stdin --persistent`,
    applies: ({ isOff, steps }) => !isOff && !steps.includes("berth-attach"),
  },
  "berth-detach": {
    line: () => "detach $G --disk vdb --yes",
    twin: () => "virsh detach-disk $G vdb --persistent",
    applies: ({ isOff, steps }) => !isOff && steps.includes("berth-attach") && !steps.includes("berth-detach"),
  },
  "berth-snapshot": {
    line: () => "snapshot create $G s$N",
    twin: (before) =>
      `virsh snapshot-create-as $G s$N ${isExternal(before) ? `--disk-only --atomic $(${eachDisk("echo --diskspec $target,file=$D/$G-$target.s$N.qcow2")})` : ""}`,
    // QEMU 7.2 aborts when it saves memory in an encrypted image.
    isRefused: isEncrypted,
  },
  "berth-revert": {
    line: (before) => `snapshot revert $G s${current(before)} --yes`,
    twin: revertScript,
    // libvirt would restore the hardware of an internal snapshot, whereas policy states that of a fleet's guest.
    applies: (before) => current(before) > 0 && !(isExternal(before) ? /detach/ : /tach|cpu/).test(since(before)),
  },
  "berth-delete-snapshot": {
    line: (before) => `snapshot delete $G s${current(before)} --yes`,
    twin: (before) => `virsh snapshot-delete $G s${current(before)}`,
    applies: (before) => current(before) > 0 && !/detach/.test(since(before)) && !(before.isOff && isExternal(before)),
  },
  /** The clone is compared with the twin, and then deleted with its disks. */
  "berth-clone": {
    line: () => "clone $G $G-clone$N",
    twin: () => "true",
    applies: ({ isOff }) => !isOff,
    isRefused: isEncrypted,
  },
};
