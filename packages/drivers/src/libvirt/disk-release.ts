/**
 * Makes a paused QEMU release its disks while staying in memory, so that another host can open them. A resume
 * reacquires the disks or fails; so does {@link reacquireDisks} for a guest that stays paused.
 *
 * QEMU 10 has a command for this. In earlier versions, saving the device state ends by releasing the disks, as on the
 * source of a migration; the state itself goes to /dev/null. Neither method is used during a block job, because the job
 * writes too, and an older QEMU aborts when the job finds its disk released.
 */
import { setTimeout as delay } from "node:timers/promises";
import { LibvirtError } from "node-libvirt";

/** Executes a QMP command on the guest's QEMU. Throws if QEMU rejects the command. */
export type Execute = (command: string, args?: object) => Promise<unknown>;

export type ReleaseMethod = "set-active" | "save-devices" | "none";

/** Detects how a QEMU can release its disks. The result is constant for the life of the process. */
export async function releaseMethodOf(execute: Execute): Promise<ReleaseMethod> {
  const commands = new Set(((await execute("query-commands")) as { readonly name: string }[]).map(({ name }) => name));
  if (commands.has("blockdev-set-active")) return "set-active";
  // Only the block graph shows whether the disks are already released, and releasing them twice aborts an older QEMU.
  return commands.has("xen-save-devices-state") && commands.has("x-debug-query-block-graph") ? "save-devices" : "none";
}

/** Releases the disks. Resolves to true if the guest holds no disk afterwards, including when it has none. */
export async function releaseDisks(execute: Execute, method: ReleaseMethod): Promise<boolean> {
  if (method === "none") return false;
  if (method === "set-active") {
    await endBlockJobs(execute);
    await Promise.all([execute("blockdev-set-active", { active: false }), refuseSaves(execute)]);
    // After a partly failed attempt, QEMU reports success but leaves the lower nodes active and locked.
    const nodes = (await execute("query-named-block-nodes", { flat: true })) as readonly {
      readonly active?: boolean;
    }[];
    return nodes.every(({ active }) => active === false);
  }
  const graph = async () => (await execute("x-debug-query-block-graph")) as BlockGraph;
  const [jobsEnded, before] = await Promise.all([endBlockJobs(execute), graph()]);
  const hold = heldDisks(jobsEnded ? await graph() : before);
  if (hold !== "all") return hold === "none";
  await Promise.all([execute("xen-save-devices-state", { filename: "/dev/null", live: true }), refuseSaves(execute)]);
  return heldDisks(await graph()) === "none";
}

/**
 * Prevents saving, dumping or migrating the memory while the disks are released: an older QEMU would abort, and QEMU 10
 * would write an image that is stale once another host starts the guest. A SPICE agent channel is not migratable, so
 * adding one makes QEMU refuse. A build without that channel type stays unprotected.
 */
async function refuseSaves(execute: Execute): Promise<void> {
  await unlessRefused(execute("chardev-add", { id: saveBlockerId, backend: { type: "qemu-vdagent", data: {} } }));
}

const saveBlockerId = "berth-disks-given-up";

/**
 * Completes the reacquisition of the disks once the lease is valid again, and allows saves again. A running guest
 * already has its disks; a guest that `staysPaused` gets them here. Resolves to false if the guest is yet to be resumed
 * or another host has locked its disks; the caller then retries.
 */
export async function reacquireDisks(execute: Execute, method: ReleaseMethod, staysPaused: boolean): Promise<boolean> {
  if (method === "none") return true;
  const { status } = (await execute("query-status")) as { readonly status: string };
  if (status !== "running" && !(staysPaused && (await activate(execute, method)))) return false;
  await unlessRefused(execute("chardev-remove", { id: saveBlockerId }));
  return true;
}

/**
 * Reactivates a paused guest's disks. An older QEMU has no command for that, but reactivates a disk for an NBD export
 * before it notices that no NBD server runs. If an operator's backup has started a server, the export succeeds and is
 * deleted immediately.
 */
async function activate(execute: Execute, method: ReleaseMethod): Promise<boolean> {
  if (method === "set-active") return unlessRefused(execute("blockdev-set-active", { active: true }));
  const disks = (await execute("query-block")) as readonly { readonly inserted?: { readonly "node-name"?: string } }[];
  for (const node of disks.flatMap(({ inserted }) => inserted?.["node-name"] ?? [])) {
    const id = saveBlockerId;
    const begun = await unlessRefused(execute("block-export-add", { type: "nbd", id, "node-name": node }));
    if (begun) await execute("block-export-del", { id, mode: "hard" });
  }
  return diskPermissions((await execute("x-debug-query-block-graph")) as BlockGraph).every((perm) => perm.length > 0);
}

/** Resolves to false if QEMU rejected the command. Other errors propagate. */
async function unlessRefused(command: Promise<unknown>): Promise<boolean> {
  try {
    await command;
    return true;
  } catch (error) {
    if (error instanceof LibvirtError && error.code === "QEMU_REFUSED") return false;
    throw error;
  }
}

/** Cancels block jobs, which can be restarted, whereas a killed guest loses its memory. Returns whether any ran. */
async function endBlockJobs(execute: Execute): Promise<boolean> {
  const jobs = async () =>
    ((await execute("query-block-jobs")) as BlockJob[]).filter(({ status }) => status !== "concluded");
  let left = await jobs();
  const any = left.length > 0;
  for (const { device } of left) await execute("block-job-cancel", { device, force: true });
  while (left.length > 0) {
    await delay(jobPollMs);
    left = await jobs();
  }
  return any;
}

const jobPollMs = 5;

interface BlockJob {
  readonly device: string;
  readonly status: string;
}

export interface BlockGraph {
  readonly nodes: readonly { readonly id: number; readonly type: string }[];
  readonly edges: readonly { readonly parent: number; readonly perm: readonly string[] }[];
}

/** `some` means that a release stopped halfway and must not be retried. */
function heldDisks(graph: BlockGraph): "all" | "some" | "none" {
  if (!graph.edges.some(({ perm }) => perm.includes("write"))) return "none";
  return diskPermissions(graph).some((perm) => perm.length === 0) ? "some" : "all";
}

/** Returns the permissions of the guest's devices on each disk. A released disk has none. */
function diskPermissions({ nodes, edges }: BlockGraph): readonly (readonly string[])[] {
  const users = new Set(nodes.filter(({ type }) => type === "block-backend").map(({ id }) => id));
  return edges.filter(({ parent }) => users.has(parent)).map(({ perm }) => perm);
}
