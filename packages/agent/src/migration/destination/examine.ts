import type { HostId } from "@berth/claims";
import { isSeedPath } from "@berth/domain-xml";
import { unfinishedMarkPath } from "@berth/storage";
import { promiseOf } from "../../core/tasks.ts";
import type { CallRequest, CallResponse } from "../calls.ts";
import { type MigrationContext, withMover } from "../context.ts";
import { directoryObstacle, imageAt, spaceObstacle } from "../disks/disk-images.ts";
import { diskTransfer } from "../disks/disk-transfer.ts";
import { directOffer } from "../link/transport.ts";
import { awaitsAcquire } from "./acquire-offered.ts";

/** The destination's read-only part of the preflight check. Without `xml`, only the disks are checked. */
export async function examine(
  context: MigrationContext,
  from: HostId,
  { guest, xml, disks }: CallRequest<"examine">,
): Promise<CallResponse<"examine">> {
  const refusal = xml === undefined ? undefined : refusalOf(context, guest, from);
  if (refusal !== undefined) return { refusal, copied: [], lacksDisk: false };
  // The readiness result reaches the source before this response, and decides whether the guest may boot here.
  if (xml !== undefined) await promiseOf(context.readiness.refresh(guest));
  const share = await promiseOf(context.startCheck.shareObstacle(guest));
  if (share !== undefined) {
    const remedy = share.isUnknown ? "try again later" : "put that directory on shared storage";
    return { obstacle: { why: share.why, remedy, code: "SHARE" }, copied: [], lacksDisk: true, hasImages: false };
  }
  const paths = disks.flatMap(({ top, below }) => [top, ...below].map(({ path }) => path));
  const here = new Map(await Promise.all(paths.map(async (path) => [path, await imageAt(path)] as const)));
  for (const disk of disks)
    if (!here.get(disk.path) && (awaitsAcquire(disk) || isSeedPath(disk.path))) here.set(disk.path, disk.top);
  const methods = disks.map((disk) => diskTransfer(disk, (path) => here.get(path)));
  for (const [index, { path }] of disks.entries()) {
    // A shared file that the guest runs from is complete, even if its "unfinished" marker still exists.
    if (methods[index] === "there" || !here.get(path) || !(await imageAt(unfinishedMarkPath(path)))) continue;
    const remedy = `remove it and ${unfinishedMarkPath(path)} there`;
    const obstacle = {
      why: `${path} is an unfinished copy from an earlier migration`,
      remedy,
      code: "UNFINISHED_COPY",
    };
    return { obstacle, copied: [], lacksDisk: true, hasImages: false };
  }
  const copied = disks.filter((_, index) => methods[index] === "copy");
  const opened = disks.flatMap(({ below }, index) => (methods[index] === "there" ? below.map(({ path }) => path) : []));
  const base = (await promiseOf(context.startCheck.baseObstacles(guest))).find(({ path }) => opened.includes(path));
  if (base !== undefined) {
    const remedy = base.isUnknown ? "try again later" : "put a copy of the guest's image there";
    return { obstacle: { why: base.why, remedy, code: "BACKING_IMAGE" }, copied: [], lacksDisk: true, hasImages: true };
  }
  const other =
    methods.find((method) => typeof method !== "string") ??
    (await directoryObstacle(copied)) ??
    (await spaceObstacle(copied)) ??
    (xml === undefined ? undefined : await withMover(context, guest, (mover) => mover.destinationObstacle(xml)));
  const obstacle = other && { ...other, code: "OTHER" };
  // A local file of the same name is not the guest's disk.
  const lacksDisk = disks.some(
    ({ access, top }, index) => access !== "read" && methods[index] !== "there" && (top.local || !here.get(top.path)),
  );
  const hasImages = disks.every(({ access, top }) => access === "read" || here.get(top.path) !== undefined);
  const direct = xml === undefined ? undefined : await incomingOffer(context, guest);
  return { obstacle, copied: copied.map(({ target }) => target), lacksDisk, hasImages, direct, acceptsHistory: true };
}

async function incomingOffer(context: MigrationContext, guest: string): Promise<CallResponse<"examine">["direct"]> {
  const { direct, address } = context.agent.moves;
  const offer = direct ? await withMover(context, guest, (mover) => directOffer(context, mover)) : undefined;
  return offer && address === "" ? { ...offer, obstacle: "has no moves.address" } : offer;
}

export function refusalOf(
  { ownership, ledger, self }: MigrationContext,
  guest: string,
  from: HostId,
): string | undefined {
  if (ledger.open.some((entry) => entry.guest === guest))
    return `${self} is still processing the disks of an earlier migration`;
  return ownership.refusesArrival(guest, from);
}
