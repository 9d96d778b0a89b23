/** The short waits of a start for records that other hosts have. */

import { type GuestId, type HostId, type StateVersion, versionHost } from "@berth/claims";
import type { KnownPorts } from "../identity/known-guests.ts";
import { hasRequiredRecord } from "../identity/required-record.ts";
import type { BasePorts, PolicyPorts } from "../ports.ts";
import { Refusal } from "../refusal.ts";
import type { StoredRecord } from "../state-record.ts";
import { sleep, type Task } from "../task.ts";
import { staleRecord } from "./data-check.ts";

export interface WaitPorts
  extends Pick<BasePorts, "self" | "log" | "nowMs" | "after">,
    Pick<PolicyPorts, "wantedState"> {
  readonly records: KnownPorts["records"];
  readonly recordExchange: { request(guests: readonly GuestId[]): void };
  reachablePeers(): readonly HostId[];
}

/** How long a start waits for a requested record to arrive. */
const recordWaitMs = 1_000;
const recordPollMs = 20;
/** How long a start waits for a reachable home to record what was changed while the guest was off. */
const homeWaitMs = 10_000;

/** Requests the required records that are not here, and waits briefly. Returns the obstacles that remain. */
export function* awaitRecords(
  ports: WaitPorts,
  required: ReadonlyMap<GuestId, StateVersion | undefined>,
): Task<ReadonlyMap<GuestId, string>> {
  const { records, recordExchange } = ports;
  const stale = () =>
    [...required].flatMap(([guest, version]) => {
      const why = hasRequiredRecord(ports, guest, version) ? undefined : staleRecord(records.get(guest), version);
      return why === undefined ? [] : [[guest, why] as const];
    });
  if (stale().length > 0) recordExchange.request(stale().map(([guest]) => guest));
  for (let waitedMs = 0; stale().length > 0 && waitedMs < recordWaitMs; waitedMs += recordPollMs)
    yield* sleep(ports, recordPollMs);
  return new Map(stale());
}

/**
 * Waits until another host, the guest's home, has recorded the changes made there. Warns if it does not.
 * @throws Refusal if the policy that made the home stop the guest arrives here too
 */
export function* awaitHome(ports: WaitPorts, guest: GuestId, record: () => StoredRecord | undefined): Task {
  const home = () => (["stopped", "removed"].includes(record()?.extension?.off ?? "") ? record()?.host : undefined);
  const pendingHome = () => (home() === versionHost(ports.self) ? undefined : home());
  const beganMs = ports.nowMs();
  // Wait briefly even if the home is unreachable, because another peer may have a later record from it.
  const limitMs = () =>
    ports.reachablePeers().some((host) => versionHost(host) === pendingHome()) ? homeWaitMs : recordWaitMs;
  for (let polls = 0; pendingHome() !== undefined && ports.nowMs() - beganMs < limitMs(); polls += 1) {
    if (polls % (recordWaitMs / recordPollMs) === 0) ports.recordExchange.request([guest]);
    yield* sleep(ports, recordPollMs);
    if (ports.wantedState(guest) !== "running") throw new Refusal("policy no longer wants it to run");
  }
  const [host, isOwn] = [home(), pendingHome() === undefined];
  // Warn on the home too if its record came back from a peer: it cannot distinguish a repair from an old copy.
  if (host === undefined || (isOwn && record()?.applied === true)) return;
  const cause = isOwn ? "has lost its own record" : "does not respond";
  const text = `${guest} starts from the last state that ${host} reported. ${host} ${cause}, so any later change to the stopped guest there is not included`;
  ports.log({ level: "warning", code: "HOME_UNCONFIRMED", guest, text });
}
