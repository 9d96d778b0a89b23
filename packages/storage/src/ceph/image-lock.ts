/**
 * Breaks a former owner's RBD lock. librbd would do so only after the client's watch has timed out, which takes 30 s;
 * the guest's claim proves sooner that the client is dead.
 *
 * `rbd lock rm` returns once the monitors have committed the blocklist entry and the command has the resulting OSD map.
 * QEMU connects later, so each of its requests names that map or a newer one, and an OSD serves no request before it
 * has the map that the request names.
 */

import { BlockList, isIPv6 } from "node:net";
import { constants } from "node:os";
import { operands } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import type { Acquisition, DiskSource, StorageHost } from "../backend.ts";
import { ToolError } from "../run-tool.ts";
import { runCephTool } from "./ceph-tool.ts";
import { lacksProfile } from "./key-advice.ts";

interface ImageLock {
  /** The lock cookie: `auto N` for librbd's exclusive lock, anything else for an operator's or another program's. */
  readonly id: string;
  readonly locker: string;
  /** The lock holder's address, as `IP:0/NONCE`. */
  readonly address: string;
}

/** `rbd` uses the errno value as its exit code. */
const { errno } = constants;

const fallback = "the guest can write only once Ceph has timed that lock out";

/** Failures only produce warnings, because the guest can start without this step. @throws only if the claim is lost */
export async function breakFormerOwnersLock(disk: DiskSource, acquisition: Acquisition): Promise<void> {
  const { formerOwners, formerAddresses = [], purpose, warn } = acquisition;
  if (purpose !== "start" || formerOwners.length === 0) return;
  const owners = formerOwners.join(" or ");
  const failed = (error: unknown) =>
    warn(`the lock of ${owners} on ${disk.place} was not broken (${reasonOf(error)}); ${fallback}`);
  const locks = await listLocks(disk, acquisition).catch((error: unknown) => {
    failed(error);
    return [];
  });
  for (const { id, locker, address } of locks) {
    if (!id.startsWith("auto ") || !isAmong(address, formerAddresses)) {
      const holder = `${locker} at ${address} (lock "${id}"), which is not known to be the guest's copy on ${owners}`;
      warn(`${disk.place} is locked by ${holder}; Berth leaves that lock alone`);
      continue;
    }
    acquisition.requireClaim();
    await breakLock(disk, acquisition, { id, locker }).catch((error: unknown) => {
      const exit = error instanceof ToolError ? error.exit : undefined;
      if (exit === errno.EACCES)
        warn(`${lacksProfile(disk)}; then \`rbd lock rm ${operands(disk.place)} "${id}" ${locker}\``);
      // ENOENT means that the holder has released the lock in the meantime.
      else if (exit !== errno.ENOENT) failed(error);
    });
  }
}

/** Every client that has the image open for writing watches its header. An address includes the client's nonce. */
export async function clientsAt(
  disk: DiskSource,
  host: StorageHost,
  addresses: readonly string[],
): Promise<readonly string[]> {
  const output = await runCephTool(disk, host, ["rbd", "status", "--format=json", "--", disk.place]);
  const { watchers } = JSON.parse(output) as { watchers: readonly { address: string }[] };
  return watchers.map(({ address }) => address).filter((address) => isAmong(address, addresses));
}

export async function breakClientsLock(disk: DiskSource, host: StorageHost, client: string): Promise<void> {
  for (const lock of await listLocks(disk, host))
    if (lock.id.startsWith("auto ") && lock.address === client) await breakLock(disk, host, lock);
}

function breakLock(disk: DiskSource, host: StorageHost, { id, locker }: Omit<ImageLock, "address">): Promise<string> {
  // Force blocklisting, which the Ceph configuration could have disabled.
  const command = ["rbd", "lock", "rm", "--rbd-blocklist-on-break-lock=true", "--", disk.place, id, locker] as const;
  return runCephTool(disk, host, command, { timeoutMs: 15_000 });
}

async function listLocks(disk: DiskSource, host: StorageHost): Promise<readonly ImageLock[]> {
  const output = await runCephTool(disk, host, ["rbd", "lock", "ls", "--format=json", "--", disk.place]);
  return (JSON.parse(output) as ImageLock[]).map(({ id, locker, address }) => ({ id: String(id), locker, address }));
}

function isAmong(clientAddress: string, addresses: readonly string[]): boolean {
  const familyOf = (address: string) => (isIPv6(address) ? "ipv6" : "ipv4");
  const [, ip = ""] = /^(?:v[12]:|any:)?\[?(.+?)\]?:\d+\/\d+$/.exec(clientAddress) ?? [];
  const list = new BlockList();
  for (const address of addresses) list.addAddress(address, familyOf(address));
  return list.check(ip, familyOf(ip));
}
