import { decodeRegister } from "@berth/claims";
import { sourceAt } from "@berth/records/disks";
import { AgentError } from "@berth/runtime/agent-error";
import { diskHost, inspectDisks, unfinishedMarkPath, unmarkUnfinished } from "@berth/storage";
import { writeReceipt } from "../../storage/records/disk-receipts.ts";
import { type MigrationContext, withMover } from "../context.ts";
import { existing } from "./disk-images.ts";
import { type DiskEntry, isDecided, setAside } from "./disk-ledger.ts";

/** Resolves one entry, or throws if that is not yet possible. The migration must have ended on this host. */
export function settleDisks(context: MigrationContext, entry: DiskEntry): Promise<void> {
  return entry.side === "arriving" ? settleCopies(context, entry) : settleOriginals(context, entry);
}

async function settleOriginals(context: MigrationContext, entry: DiskEntry): Promise<void> {
  const { guest, peer, id } = entry;
  if (!(await isDecided(entry))) return context.ledger.remove(id);
  await withMover(context, guest, (mover) => mover.destroy());
  const stale = await setAside(entry);
  await context.ledger.put({ ...entry, side: "left" });
  const text = `the disks of ${guest} are now on ${peer}. ${context.self} keeps the old copies until you remove them: rm ${stale.join(" ")}`;
  context.eventLog.write({ level: "info", code: "DISK_STALE", guest, text });
}

async function settleCopies(context: MigrationContext, entry: DiskEntry): Promise<void> {
  const { rpc, ledger, ownership, eventLog, self } = context;
  const { guest, peer, id, ticket } = entry;
  // Remove the markers first: after a crash, only the ledger entry leads the agent back to them.
  const close = async () => {
    const markers = await existing(entry.paths.map(unfinishedMarkPath));
    for (const path of entry.paths) if (markers.has(unfinishedMarkPath(path))) await unmarkUnfinished(path);
    await ledger.remove(id);
  };
  const claim = ownership.guest(guest)?.claim;
  const isConfirmed = claim !== undefined && decodeRegister(guest, claim).run.name === ticket;
  if (isConfirmed) await keepReceipt(context, entry);
  if (isConfirmed || (await existing(entry.paths)).size === 0) return close();
  const outcome = await rpc.call(peer, "outcome", { id });
  if (outcome.guest === "moving") throw new AgentError("OPERATION_INVALID", `${peer} is still sending them`);
  if (outcome.guest === "left") await keepReceipt(context, entry);
  const unfinished = outcome.guest === "stayed" ? await setAside(entry) : [];
  await close();
  if (unfinished.length === 0) return;
  const text = `the disks of ${guest} are still on ${peer}. Remove the incomplete copies on ${self}: rm ${unfinished.join(" ")}`;
  eventLog.write({ level: "warning", code: "DISK_STALE", guest, text });
}

/** Lets the guest start from the copies even if it ends before this host has recorded them. */
async function keepReceipt(
  { config, policy, self, readiness, startCheck }: MigrationContext,
  { guest, run, paths, targets }: DiskEntry,
): Promise<void> {
  const record = startCheck.recordOf(guest);
  if (run === undefined || (record !== undefined && record.epoch > run.epoch)) return;
  const found = await inspectDisks(paths.map(sourceAt), diskHost(policy.resolveVolume), self);
  const copies = found.map(({ shared, ids }, index) => ({
    path: paths[index] as string,
    target: targets?.[index],
    shared,
    ids,
  }));
  writeReceipt(config.stateDir, guest, { ...run, copies: copies.filter(({ ids }) => ids.length > 0) });
  readiness.request([guest]);
}
