/**
 * How a paused QEMU gives up its disks and stays in memory, so that another host can open them. A resume takes them again, or fails; so does
 * {@link takeDisks} for a guest that stays paused.
 *
 * QEMU 10 has a command for it. Before that, saving the devices' state ends by handing the disks over, as the source of a migration does; the
 * state itself goes to /dev/null. Neither is done under a block job: it writes too, and an older QEMU ends itself when it finds its disk given up.
 */
import { setTimeout as delay } from "node:timers/promises";
import { LibvirtError } from "node-libvirt";

/** One command of the guest's QEMU; throws what it refuses. */
export type Execute = (command: string, args?: object) => Promise<unknown>;

export type ReleaseWay = "set-active" | "save-devices" | "none";

/** Asked once for each QEMU: it is fixed while the process lives. */
export async function releaseWayOf(execute: Execute): Promise<ReleaseWay> {
  const commands = new Set(((await execute("query-commands")) as { readonly name: string }[]).map(({ name }) => name));
  if (commands.has("blockdev-set-active")) return "set-active";
  // Without the graph it is not known whether the disks are given up already, and doing it twice ends an older QEMU.
  return commands.has("xen-save-devices-state") && commands.has("x-debug-query-block-graph") ? "save-devices" : "none";
}

/** Gives up the disks. Resolves to whether none is held any more, also where there was none. */
export async function releaseDisks(execute: Execute, way: ReleaseWay): Promise<boolean> {
  if (way === "none") return false;
  if (way === "set-active") {
    await endBlockJobs(execute);
    await Promise.all([execute("blockdev-set-active", { active: false }), refuseSaves(execute)]);
    // After an attempt that failed half way, QEMU reports success and leaves the lower nodes active, with their locks.
    const nodes = (await execute("query-named-block-nodes", { flat: true })) as readonly {
      readonly active?: boolean;
    }[];
    return nodes.every(({ active }) => active === false);
  }
  const graph = async () => (await execute("x-debug-query-block-graph")) as BlockGraph;
  const [jobsEnded, before] = await Promise.all([endBlockJobs(execute), graph()]);
  const hold = holdOf(jobsEnded ? await graph() : before);
  if (hold !== "all") return hold === "none";
  await Promise.all([execute("xen-save-devices-state", { filename: "/dev/null", live: true }), refuseSaves(execute)]);
  return holdOf(await graph()) === "none";
}

/**
 * Memory must not be saved, dumped or migrated while the disks are released: an older QEMU aborts, and QEMU 10 writes an image that is stale once
 * another host starts the guest. A channel for a SPICE agent cannot be migrated, so adding one makes QEMU refuse. A build without it stays exposed.
 */
async function refuseSaves(execute: Execute): Promise<void> {
  await unlessRefused(execute("chardev-add", { id: savesRefused, backend: { type: "qemu-vdagent", data: {} } }));
}

const savesRefused = "berth-disks-given-up";

/**
 * Under a lease again: a guest that runs has its disks, one that `staysPaused` gets them here, and both can be saved. Resolves to whether that is so;
 * a guest that is still to be resumed, or whose disks another host has locked, is asked for again.
 */
export async function takeDisks(execute: Execute, way: ReleaseWay, staysPaused: boolean): Promise<boolean> {
  if (way === "none") return true;
  const { status } = (await execute("query-status")) as { readonly status: string };
  if (status !== "running" && !(staysPaused && (await activate(execute, way)))) return false;
  await unlessRefused(execute("chardev-remove", { id: savesRefused }));
  return true;
}

/**
 * An older QEMU takes a disk back when it is to be exported, before it finds that there is no server to export it. Where an operator's backup has
 * begun one, the export ends at once.
 */
async function activate(execute: Execute, way: ReleaseWay): Promise<boolean> {
  if (way === "set-active") return unlessRefused(execute("blockdev-set-active", { active: true }));
  const disks = (await execute("query-block")) as readonly { readonly inserted?: { readonly "node-name"?: string } }[];
  for (const node of disks.flatMap(({ inserted }) => inserted?.["node-name"] ?? [])) {
    const id = savesRefused;
    const begun = await unlessRefused(execute("block-export-add", { type: "nbd", id, "node-name": node }));
    if (begun) await execute("block-export-del", { id, mode: "hard" });
  }
  return usesOf((await execute("x-debug-query-block-graph")) as BlockGraph).every((perm) => perm.length > 0);
}

/** Whether QEMU did it; what else went wrong is thrown. */
async function unlessRefused(doing: Promise<unknown>): Promise<boolean> {
  try {
    await doing;
    return true;
  } catch (error) {
    if (error instanceof LibvirtError && error.code === "QEMU_REFUSED") return false;
    throw error;
  }
}

/** A copy or a commit that an operator began ends here; it can be begun again, the guest's memory cannot. @returns whether there was one */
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

/** As far as it matters here: who uses a disk, and for what. */
export interface BlockGraph {
  readonly nodes: readonly { readonly id: number; readonly type: string }[];
  readonly edges: readonly { readonly parent: number; readonly perm: readonly string[] }[];
}

/** Whether the guest may write to its disks. `some`: giving them up stopped half way, and must not be tried again. */
function holdOf(graph: BlockGraph): "all" | "some" | "none" {
  if (!graph.edges.some(({ perm }) => perm.includes("write"))) return "none";
  return usesOf(graph).some((perm) => perm.length === 0) ? "some" : "all";
}

/** What the guest's devices may do with each disk: nothing, where it was given up. */
function usesOf({ nodes, edges }: BlockGraph): readonly (readonly string[])[] {
  const users = new Set(nodes.filter(({ type }) => type === "block-backend").map(({ id }) => id));
  return edges.filter(({ parent }) => users.has(parent)).map(({ perm }) => perm);
}
