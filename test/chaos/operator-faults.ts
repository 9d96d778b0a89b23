import { execFileSync } from "node:child_process";
import { grantMs } from "@berth/claims";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import { executingOn, presentOn, type RunRecord } from "../support/fleet/run-record.ts";
import { type Durations, type Fault, type FaultContext, noCleanup } from "./fault.ts";

/** Time beyond D_A until a partitioned guest executes elsewhere, on a machine that is busy with other faults. */
const failoverSlackMs = 12_000;

/** @param clock whether faults may set the machine's wall clock */
export function operatorFaults({ long, any }: Durations, clock: boolean): readonly Fault[] {
  return [
    {
      // Only a partitioned host has suspended copies of guests that run elsewhere.
      name: "manual resume while partitioned",
      weight: 1,
      touches: "network",
      lasts: any,
      begin: resumeOnWrongHost,
      end: async ({ fleet: f }) => void (await f.heal()),
    },
    {
      name: "manual start",
      weight: 1,
      touches: "hand",
      lasts: [0, 0],
      begin: startOnWrongHost,
      end: noCleanup,
    },
    {
      name: "class removed",
      weight: 2,
      touches: "policy",
      lasts: any,
      begin: async ({ fleet: f, host }) => {
        host.setClass("web", false);
        f.reload();
      },
      end: async ({ fleet: f, host }) => {
        host.setClass("web", true);
        f.reload();
      },
    },
    {
      name: "policy wants a guest down",
      weight: 1,
      touches: "policy",
      lasts: any,
      begin: async ({ fleet: f, choice }) => {
        const guest = choice.of(f.promises);
        f.setPolicy(f.promises.map((promise) => (promise === guest ? { ...promise, state: "down" } : promise)));
      },
      end: async ({ fleet: f }) => {
        f.setPolicy(f.promises.map(({ state: _down, ...promise }) => promise));
      },
    },
    {
      name: "clock set",
      weight: clock ? 1 : 0,
      touches: "clock",
      lasts: [500, long],
      begin: async ({ choice }) => stepClock((choice.next() < 0.5 ? -1 : 1) * 3_600),
      end: async ({ note }) => {
        stepClock(-clockOffsetSeconds);
        note("the clock is right again");
      },
    },
  ];
}

let clockOffsetSeconds = 0;

function stepClock(seconds: number): void {
  execFileSync("date", ["-s", `@${(Date.now() / 1000 + seconds).toFixed(3)}`], { stdio: "ignore" });
  clockOffsetSeconds += seconds;
}

/** libvirt calls no hook before a resume, so the stale copy executes until the dead-man or the agent suspends it. */
async function resumeOnWrongHost({ fleet, host, note, recordHookBypass: pastHook }: FaultContext): Promise<void> {
  const others = fleet.hosts.map(({ name }) => name).filter((name) => name !== host.name);
  const before = await fleet.recorder.look(nowMs());
  await fleet.partition([host.name], others);
  if (!fleet.guests.some((guest) => executingOn(before, guest).includes(host.name))) return;
  let copies: readonly string[] = [];
  const isLeftBehind = (record: RunRecord) => {
    const isCopy = (guest: string) => others.includes(executingOn(record, guest).join());
    copies = fleet.guests.filter((guest) => isCopy(guest) && presentOn(record, guest).includes(host.name));
    return copies.length > 0;
  };
  // A timeout is tolerated, because concurrent faults can delay or prevent the failover.
  await fleet
    .until("a copy is left behind", isLeftBehind, {
      withinMs: grantMs(fleet.profile) + failoverSlackMs,
      sinceMs: nowMs(),
    })
    .catch(() => {});
  const [guest] = copies;
  if (guest === undefined) return note(`${host.name} has no stale copy to resume manually`);
  pastHook(guest);
  const outcome = await host.libvirtd.virsh("resume", guest).then(
    () => "resumed",
    () => "not resumed: libvirtd refused",
  );
  note(`manual resume of ${guest} on ${host.name}: ${outcome}`);
}

/**
 * Manually starts a guest on a host where it does not run. The hook must refuse, unless the host has just become the
 * guest's owner.
 * @throws Error if the start succeeds on a host that does not own the guest
 */
async function startOnWrongHost({ fleet, host, note }: FaultContext): Promise<void> {
  const record = await fleet.recorder.look();
  const guest = fleet.guests.find((name) => !executingOn(record, name).includes(host.name));
  if (guest === undefined || !host.isUp) return;
  const ownedBefore = await ownsNow(host, guest);
  const beganMs = nowMs();
  const started = await host.createByHand(fleet.xmlOf(guest)).then(
    () => true,
    () => false,
  );
  const what = `manual start of ${guest} on ${host.name}`;
  note(`${what} ${started ? "WENT THROUGH" : "refused"} in ${(nowMs() - beganMs).toFixed(0)} ms`);
  if (!started || ownedBefore || (await ownsNow(host, guest))) return;
  throw new Error(`${what} was let through by the hook, and ${host.name} does not own it`);
}

/** False if the host's agent does not respond, because the hook then refuses too. */
async function ownsNow(host: FleetHost, guest: string): Promise<boolean> {
  const claims = (await host.snapshot().catch(() => undefined))?.claims;
  return claims !== undefined && claims.leaseRemainingMs > 0 && claims.guests.some((g) => g.guest === guest && g.owned);
}
