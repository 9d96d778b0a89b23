/** Each scenario begins and ends with a healthy fleet, so that they can run in sequence on one testbed. */
import { execFile } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { inspect, promisify } from "node:util";
import { agentClient } from "@berth/agent/api/client";
import { until as pollUntil } from "../../support/until.ts";
import { type Storage, storageFailoverAfter, type Testbed } from "./testbed.ts";
import { type Acknowledgement, dataFaults, guestName, type Host, hostNames, pinnedName } from "./writing-guest.ts";

export const otherThan = (host: Host): Host => (host === "h1" ? "h2" : "h1");

const clientOf = (bed: Testbed, host: Host) => agentClient({ socketPath: bed.socketOf(host) });

export async function berth(bed: Testbed, host: Host, ...args: readonly string[]): Promise<string> {
  const command = [...args, "--socket", bed.socketOf(host)];
  const { stdout } = await promisify(execFile)(bed.command, command, { timeout: 120_000 });
  return stdout;
}

/** Polls until `probe` returns a value other than `undefined` or `false`. Errors are retried. */
export async function until<T>(
  what: string,
  probe: () => T | undefined | false | Promise<T | undefined | false>,
  { withinMs = 120_000, everyMs = 1_000 } = {},
): Promise<T> {
  let lastError = "";
  const attempt = async () => {
    try {
      return await probe();
    } catch (error) {
      lastError = inspect(error);
      return undefined;
    }
  };
  return pollUntil<T>(what, attempt, withinMs, everyMs, () => lastError);
}

/** Waits for the first write that is acknowledged after `sinceMs`, on `host` if given. */
export function nextWrite(
  bed: Pick<Testbed, "guest">,
  host?: Host,
  sinceMs = performance.now(),
): Promise<Acknowledgement> {
  const find = () => bed.guest.acknowledged.find((one) => one.atMs > sinceMs && one.host === (host ?? one.host));
  return until(`the guest writes on ${host ?? "some host"}`, find, { everyMs: 100 });
}

/** Waits until the guest writes and could fail over, and checks its data. Returns its host. */
export async function settle(bed: Testbed): Promise<Host> {
  const owner = await until("both hosts hold a lease, and the standby is ready for the guest", async () => {
    const last = bed.guest.acknowledged.at(-1);
    if (last === undefined || performance.now() - last.atMs > 2_000) return false;
    const ready = await Promise.all(hostNames.map((host) => isReady(bed, host, last.host)));
    return ready.every(Boolean) && (await bed.isStorageWhole()) && last.host;
  });
  await checkData(bed, owner);
  for (const host of hostNames) await pinnedGuestWrites(bed, host);
  return owner;
}

async function isReady(bed: Testbed, host: Host, owner: Host): Promise<boolean> {
  const client = clientOf(bed, host);
  const { claims, peers } = await client.snapshot();
  const votes = claims.leaseRemainingMs > 0 && claims.votersHeard >= 3 && (claims.voter?.quarantineMs ?? 1) <= 0;
  if (!votes || peers.some(({ state, member }) => member.hostId !== host && state !== "up")) return false;
  const own = claims.guests.find(({ guest }) => guest === pinnedName(host));
  if (bed.pinned && (own?.pinnedTo !== host || own.phase !== "running")) return false;
  const items = (await client.list("guests")).items.filter(({ name }) => name === guestName);
  const isProtected = ({ host, state, failover }: (typeof items)[number]) =>
    host === owner && state === "running" && failover?.ready.includes(otherThan(owner));
  return items.length === 1 && items.every(isProtected);
}

async function pinnedGuestWrites(bed: Testbed, host: Host): Promise<void> {
  if (bed.pinned !== "writes") return;
  const before = bed.guest.pinnedProgress(host);
  await until(`the pinned guest of ${host} writes`, () => bed.guest.pinnedProgress(host) > before, { everyMs: 100 });
}

/** Returns the state and the domain id of a host's pinned guest. The id changes with a restart. */
async function pinnedRun(bed: Testbed, host: Host): Promise<string | undefined> {
  return bed.pinned && bed.sh(host, `virsh -q domstate ${pinnedName(host)}; virsh -q domid ${pinnedName(host)}`);
}

/** Checks that no acknowledged write was lost, no write landed late, and no two copies wrote concurrently. */
export async function checkData(bed: Pick<Testbed, "guest" | "readDisk">, owner: Host): Promise<void> {
  // Wait for three writes: the guest detects a foreign write during its next one, and records that with the one after.
  for (let count = 0; count < 3; count += 1) await nextWrite(bed, owner);
  const acknowledged = [...bed.guest.acknowledged];
  const faults = dataFaults(acknowledged, await bed.readDisk(owner));
  if (faults.length > 0) throw new Error(`the guest's data is damaged:\n${faults.slice(0, 20).join("\n")}`);
}

async function settleOn(bed: Testbed, expected: Host): Promise<void> {
  const owner = await settle(bed);
  if (owner !== expected) throw new Error(`the guest runs on ${owner}, not on ${expected}`);
}

/**
 * Cuts the owner's power and returns the milliseconds until the first acknowledged write on the other host. The former
 * owner stays off.
 * @param phase where in the lease's renewal period the power is cut, from 0 to 1; renewals are aligned to the wall
 * clock
 */
export async function timeFailover(bed: Testbed, owner: Host, phase = Math.random()): Promise<number> {
  const { renewMs } = bed.profile;
  const dueMs = (Math.ceil(Date.now() / renewMs) + phase) * renewMs;
  while (Date.now() < dueMs) await delay(dueMs - Date.now());
  const cutMs = await bed.powerCut(owner);
  const first = await nextWrite(bed, otherThan(owner), cutMs);
  await checkData(bed, first.host);
  return first.atMs - cutMs;
}

export async function powerCut(bed: Testbed): Promise<void> {
  const owner = await settle(bed);
  console.log(`first write ${((await timeFailover(bed, owner)) / 1_000).toFixed(1)} s after the power cut`);
  await bed.powerOn(owner);
  await settleOn(bed, otherThan(owner));
}

export async function partition(bed: Testbed): Promise<void> {
  await failOverFromIsolated(bed, await settle(bed));
}

async function failOverFromIsolated(bed: Testbed, owner: Host): Promise<void> {
  const before = await pinnedRun(bed, owner);
  const checkPinned = async () => {
    const now = await pinnedRun(bed, owner);
    if (now !== before) throw new Error(`the pinned guest of ${owner} was interrupted: ${before}, and then ${now}`);
  };
  await bed.isolate(owner);
  await nextWrite(bed, otherThan(owner));
  await checkData(bed, otherThan(owner));
  await checkPinned();
  await bed.heal();
  const mustReboot = await holdsWritesBack(bed, owner);
  if (mustReboot) {
    console.log(`${owner} holds writes back, and is rebooted`);
    await until(`${owner} asks for its reboot`, async () =>
      (await berth(bed, owner, "status")).includes("starts no guests until it has rebooted"),
    );
    // The paths are open again in the network, so only the block has kept a late write away.
    await checkData(bed, otherThan(owner));
    await checkPinned();
    await bed.powerCut(owner);
    await bed.powerOn(owner);
  }
  await settleOn(bed, otherThan(owner));
  if (!mustReboot) await checkPinned();
}

/** A host does so if its storage hangs, and also if it is too slow to pause its guest in time. */
async function holdsWritesBack(bed: Testbed, host: Host): Promise<boolean> {
  const [status] = (await clientOf(bed, host).status()).items;
  return status?.findings.some(({ code }) => code === "WRITES_HELD_BACK") === true;
}

/** The host loses its peers and its storage while a write is in flight, and may resend that write when they return. */
export async function blackout(bed: Testbed): Promise<void> {
  const owner = await settle(bed);
  await bed.cutStorage(owner);
  await failOverFromIsolated(bed, owner);
}

export async function pathLoss(bed: Testbed, outcome: NonNullable<Storage["onPathLoss"]>): Promise<void> {
  const owner = await settle(bed);
  const standby = otherThan(owner);
  await bed.cutStorage(owner);
  const cutMs = performance.now();
  if (outcome === "moves") await nextWrite(bed, standby, cutMs);
  // Wait 3 s, so that the acknowledgment cannot belong to a write from before the cut.
  if (outcome === "continues") await nextWrite(bed, owner, cutMs + 3_000);
  if (outcome === "waits") {
    const reportsReason = async () =>
      (await clientOf(bed, owner).list("guests")).items.some(
        ({ condition, condition_reason: why }) => condition === "storage-lost" && why?.includes("writes in flight"),
      );
    await until("the guest has lost its storage, and the status reports why it stays", reportsReason, {
      everyMs: 2_000,
    });
    // Allow time for the failover delay and for one more storage probe by the standby.
    const endMs = performance.now() + (storageFailoverAfter + 15) * 1_000;
    await until("the time for a failover has passed", () => performance.now() > endMs);
    if (bed.guest.acknowledged.some(({ host, atMs }) => host === standby && atMs > cutMs))
      throw new Error(`the guest has moved to ${standby}, although nothing stops late writes of ${owner}`);
  }
  await bed.heal();
  await settleOn(bed, outcome === "moves" ? standby : owner);
}

export async function liveMigration(bed: Testbed): Promise<void> {
  const owner = await settle(bed);
  const destination = otherThan(owner);
  const before = await bootOf(bed, owner);
  await berth(bed, owner, "move", guestName, "--to", destination, "--yes");
  await settleOn(bed, destination);
  if ((await bootOf(bed, destination)) !== before) throw new Error("the guest has restarted instead of migrating");
}

/** Identifies the running boot by the first sequence number that it wrote. */
async function bootOf(bed: Testbed, owner: Host): Promise<number> {
  return (await bed.readDisk(owner)).readUInt32LE(8);
}

export async function diagnose(bed: Testbed): Promise<string> {
  const outputs = hostNames.flatMap((host) =>
    [["status"], ["explain", guestName]].map(async (args) => {
      const output = await berth(bed, host, ...args).catch((error) => `${error.stdout}${error.stderr}`);
      return `--- ${host}: berth ${args.join(" ")}\n${output}`;
    }),
  );
  const tail = (text: string, lines: number) => text.trimEnd().split("\n").slice(-lines).join("\n");
  const logs = Object.entries(bed.logs()).map(
    ([title, text]) => `--- ${title}\n${tail(text, title.includes("agent") ? 40 : 10)}`,
  );
  const last = bed.guest.acknowledged.at(-1);
  const writes = last && `${last.number} on ${last.host}, ${Math.round(performance.now() - last.atMs)} ms ago`;
  return [`--- last acknowledged write: ${writes}`, ...(await Promise.all(outputs)), ...logs].join("\n");
}
