/** Each form of each command that changes a guest or its disks. `$G` is the guest, and `$B` its last backup. */
import type { Observation } from "../../differential/observe.ts";
import { nasPath } from "../../support/fleet/fleet-host.ts";

export interface Command {
  readonly name: string;
  readonly line: string;
  /** Each disk has 1 MiB, and its first block holds ones. A guest without disks does not exist yet. */
  readonly disks: readonly ("qcow2" | "raw")[];
  readonly firmware?: "uefi";
  /** Earlier commands. A number is written to the first that many blocks of each disk. */
  readonly history?: readonly (string | number)[];
  readonly isStopped?: true;
  /** Whether the command itself ends the guest's process. */
  readonly stops?: true;
  /** What the command must achieve. Its uninterrupted run supplies all other aspects of the complete result. */
  readonly achieves: Observation;
}

const create = { line: "snapshot create $G one", achieves: { snapshots: "one after nothing (current)", vda: "1M: 1" } };
const history = [create.line, 2];
const revert = { ...create, line: "snapshot revert $G one --yes", history };
const remove = { line: "snapshot delete $G one --yes", history, achieves: { snapshots: "", vda: "1M: 2 2" } };
const removeOlder = {
  ...remove,
  history: [...history, "snapshot create $G two", 3],
  achieves: { snapshots: "two after nothing (current)", vda: "1M: 3 3 3", "file $G-0.raw": "1M: 2 2" },
};
const clone = { line: "clone $G $Gc --host h2|h3", achieves: { "clone power": "running", "clone vda": "1M: 1" } };
const restore = { line: "restore $G --yes", history: ["backup create $G", 2], achieves: { vda: "1M: 1" } };
const ofChain = { disks: ["raw"], history: ["backup create $G", 2, "backup create $G"] } as const;
const newGuest = `new $G --push --image ${nasPath}/base/halt.qcow2 --ssh-key ${nasPath}/base/key.pub --disk 2M --memory 64M --cpus 1 --bridge br0 --host h2|h3`;

export const commands: readonly Command[] = [
  {
    name: "new",
    line: newGuest,
    disks: [],
    achieves: { power: "running", files: "$G.qcow2" },
  },
  { name: "set", line: "set $G --disk 2M --cpus 2", disks: ["qcow2"], achieves: { vda: "2M: 1", cpus: "2" } },
  { name: "attach", line: "attach $G --disk 2M", disks: ["qcow2"], achieves: { vdb: "2M:" } },
  {
    name: "detach",
    line: "detach $G --disk vdb --yes",
    disks: ["qcow2", "raw"],
    achieves: { "live images": "$G-0.qcow2", "file $G-1.raw": "1M: 1" },
  },
  { name: "clone-running", ...clone, disks: ["qcow2", "raw"] },
  { name: "clone-stopped", ...clone, disks: ["qcow2"], firmware: "uefi", isStopped: true },
  {
    name: "pool-move",
    line: "set $G --pool p",
    disks: ["raw"],
    achieves: { vda: "1M: 1", "live images": "pool/berth-$G-vda-moved.qcow2", "file $G-0.raw": "1M: 1" },
  },
  {
    name: "pool-move-stopped",
    line: "set $G --pool p",
    disks: ["raw"],
    isStopped: true,
    achieves: { vda: "1M: 1", "live images": "pool/berth-$G-vda-moved.qcow2", "file $G-0.raw": "1M: 1" },
  },
  { name: "pool-new", line: `${newGuest} --pool p`, disks: [], achieves: { power: "running" } },
  { name: "pool-attach", line: "attach $G --disk 2M --pool p", disks: ["qcow2"], achieves: { vdb: "2M:" } },
  {
    name: "pool-grow",
    line: "set $G --disk 2M",
    disks: ["raw"],
    history: ["set $G --pool p"],
    achieves: { vda: "2M: 1" },
  },
  {
    name: "pool-delete",
    line: "delete $G --disks --yes",
    disks: ["raw"],
    history: ["set $G --pool p"],
    stops: true,
    achieves: { power: "undefined", policy: "none", files: "$G-0.raw" },
  },
  { name: "pool-clone", ...clone, line: `${clone.line} --pool p`, disks: ["qcow2", "raw"] },
  { name: "snapshot-create-internal", ...create, disks: ["qcow2", "qcow2"] },
  { name: "snapshot-create-internal-stopped", ...create, disks: ["qcow2", "qcow2"], isStopped: true },
  { name: "snapshot-create-external", ...create, disks: ["raw", "qcow2"] },
  { name: "snapshot-create-external-stopped", ...create, disks: ["raw"], isStopped: true },
  { name: "snapshot-revert-internal", ...revert, disks: ["qcow2", "qcow2"], stops: true },
  { name: "snapshot-revert-internal-stopped", ...revert, disks: ["qcow2", "qcow2"], isStopped: true },
  { name: "snapshot-revert-external", ...revert, disks: ["raw", "qcow2"], stops: true },
  { name: "snapshot-revert-external-stopped", ...revert, disks: ["qcow2"], firmware: "uefi", isStopped: true },
  { name: "snapshot-delete-internal", ...remove, disks: ["qcow2", "qcow2"] },
  { name: "snapshot-delete-internal-stopped", ...remove, disks: ["qcow2", "qcow2"], isStopped: true },
  { name: "snapshot-delete-external", ...remove, disks: ["raw", "qcow2"] },
  { name: "snapshot-delete-external-stopped", ...remove, disks: ["raw", "qcow2"], isStopped: true },
  { name: "snapshot-delete-external-older", ...removeOlder, disks: ["raw"] },
  { name: "snapshot-delete-external-older-stopped", ...removeOlder, disks: ["raw"], isStopped: true },
  { name: "backup", line: "backup create $G", disks: ["qcow2", "raw"], achieves: { vda: "1M: 1" } },
  { name: "backup-stopped", line: "backup create $G", disks: ["raw"], isStopped: true, achieves: { vda: "1M: 1" } },
  { name: "backup-full", ...ofChain, line: "backup create $G --full", achieves: { "last backup": "full" } },
  { name: "backup-delete", ...ofChain, line: "backup delete $G $B --yes", achieves: { "last backup": "full" } },
  {
    name: "backup-test",
    ...ofChain,
    line: "backup test $G --wait 1s",
    achieves: { vda: "1M: 2 2", "last backup": "incremental" },
  },
  { name: "restore", ...restore, disks: ["qcow2", "raw"], stops: true },
  {
    name: "restore-stopped",
    ...restore,
    line: `${restore.line} --pool p`,
    disks: ["raw"],
    firmware: "uefi",
    isStopped: true,
  },
  {
    name: "restore-undo",
    line: "restore $G --undo --yes",
    disks: ["qcow2", "raw"],
    history: [...restore.history, restore.line],
    stops: true,
    achieves: { vda: "1M: 2 2", "live images": "$G-0.qcow2 $G-1.raw" },
  },
  {
    name: "delete",
    line: "delete $G --disks --yes",
    disks: ["qcow2", "raw"],
    stops: true,
    achieves: { power: "undefined", policy: "none", files: "" },
  },
];
