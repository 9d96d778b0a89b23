/** Keeps pins in force through `reset-quorum`, where the registers alone would not. */

import type { Now } from "../base/time.ts";
import type { Ballot, GuestId, HostId, Register } from "../base/types.ts";
import { resourcesOf } from "../claimant/resource-claims.ts";
import { tombstone } from "../formats/collect-messages.ts";
import { decodeGuestAdvert, type GuestReport } from "../formats/guest-adverts.ts";
import { decodeRegister, encodeRegister, type RegisterValue } from "../formats/registers.ts";
import { namedRun } from "../formats/run-id.ts";
import type { AgentRun } from "./agent-run.ts";

export function usesPins({ here, gossip, startupBarrier }: AgentRun): boolean {
  const reports = startupBarrier.others.map(({ host }) => gossip.store.reportOf(host));
  return (
    here.wantsPins || here.pinned.size > 0 || reports.some((report) => report?.wantsPins || (report?.pins ?? 0) > 0)
  );
}

/** Returns a survivor whose pins this host may not know completely. A reset must wait for it. */
export function unreportedSurvivor(agentRun: AgentRun, dead: readonly HostId[], now: Now): HostId | undefined {
  const { gossip, startupBarrier, guests, here } = agentRun;
  if (!usesPins(agentRun)) return undefined;
  if (!here.observedOnce) return guests.context.self;
  const pinned = advertisedPins(agentRun, now);
  return startupBarrier.others
    .map(({ host }) => host)
    .find((host) => {
      const report = gossip.store.reportOf(host);
      const isComplete =
        report !== undefined && (report.pins ?? 0) === pinned.filter(({ owner }) => owner === host).length;
      return !dead.includes(host) && !(isComplete && now.bootMs - (gossip.lastSeenMs(host) ?? 0) <= recentMs);
    });
}

/** Connected peers are reported every second. */
const recentMs = 3_000;

/** Returns the registers for a reset: without the pins of the dead hosts, and with all that the survivors advertise. */
export function registersAfterReset(
  agentRun: AgentRun,
  stored: ReadonlyMap<GuestId, Register>,
  dead: readonly HostId[],
  now: Now,
): Map<GuestId, Register> {
  const { rules, self, membership, all } = agentRun.guests.context;
  const registers = new Map(stored);
  const read = (name: GuestId) => decodeRegister(name, registers.get(name)?.value ?? tombstone);
  const write = (name: GuestId, ballot: Ballot, value: RegisterValue) =>
    registers.set(name, { promised: ballot, acceptedBallot: ballot, value: encodeRegister(value) });
  for (const [name, { acceptedBallot: before }] of stored) {
    const value = read(name);
    // The next possible ballot outranks this value at the other survivors, but none that was written after it.
    if (before !== undefined && value.run.pin !== undefined && dead.includes(value.owner ?? ""))
      write(name, { ...before, life: before.life + 1 }, { ...value, run: { ...value.run, pin: undefined } });
  }
  // This ballot is above all of the old configuration, and below all of the new one.
  const ballot = { n: rules.ballotFloor(membership.config.number + 1), host: self, life: 0 };
  for (const { guest, uuid, owner, inc, epoch, run } of rules.pins.keepsAtReset()
    ? advertisedPins(agentRun, now)
    : []) {
    const found = read(guest);
    if (dead.includes(owner ?? "") || found.epoch > epoch || (found.epoch === epoch && found.run.pin === run.pin))
      continue;
    write(guest, ballot, { owner, inc, epoch, run: { ...run, version: found.run.version }, stop: found.stop });
    for (const resource of resourcesOf({ ...all.get(guest)?.promise, uuid }))
      write(resource, ballot, {
        owner,
        inc,
        epoch: rules.nextEpoch(read(resource).epoch),
        run: namedRun(run.name),
        heldBy: guest,
      });
  }
  return registers;
}

function advertisedPins({ gossip }: AgentRun, now: Now): GuestReport[] {
  const own = gossip
    .entries(now)
    .flatMap(({ entry: { origin, body } }) =>
      body?.kind === "guest" && body.owner === origin ? decodeGuestAdvert(body) : [],
    );
  return own.filter(({ run }) => run.pin !== undefined);
}
