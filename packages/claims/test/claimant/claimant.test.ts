import { expect, test } from "vitest";
import { Membership } from "../../src/base/membership.ts";
import { Outbox } from "../../src/base/outbox.ts";
import { Random } from "../../src/base/random.ts";
import type { Now } from "../../src/base/time.ts";
import { Claimant } from "../../src/claimant/claimant.ts";
import { Pins } from "../../src/claimant/pins.ts";
import type { Fence, FenceReply, Prepare, PrepareReply } from "../../src/formats/messages.ts";
import { StartupBarrier } from "../../src/gossip/startup-barrier.ts";
import { StopOrders } from "../../src/hold/stop-orders.ts";
import { Holder } from "../../src/holder/holder.ts";
import { productionRules as rules } from "../../src/rules/rules.ts";
import { configuration } from "../support/small-machine.ts";

const at = (ms: number): Now => ({ bootMs: ms, monoMs: ms });
const header = { fleet: "f", cfg: 1, life: 3 };

function newClaimant() {
  const outbox = new Outbox({ rules });
  const membership = new Membership({ outbox }, { fleet: "f", config: configuration(["v1", "v2", "v3"]) });
  const identity = { inc: 1, nonce: "n", bootId: "b", life: 3 };
  const holder = new Holder({ rules, outbox, membership }, { host: "h1", identity, validUntil: undefined });
  const startupBarrier = new StartupBarrier({ late: holder.late, membership }, { self: "h1", powerUpMs: 0 }, at(0));
  const random = new Random(1);
  const claimant = new Claimant({
    pins: new Pins({ rules, outbox }, { host: "h1" }, []),
    onInheritedOwners: () => {},
    onPinnedHolder: () => {},
    rules,
    outbox,
    membership,
    holder,
    random,
    startupBarrier,
    stops: new StopOrders({ outbox }, [], at(0)),
    self: "h1",
    lacksPoolRecord: () => false,
    resourcesOf: () => [],
    earlierClaims: () => ({ epoch: 0 }),
    advertisedInc: () => 0,
    fencesDisks: () => false,
    guardOf: () => undefined,
    handoverWaitMs: () => 0,
  });
  return { claimant, sent: () => outbox.take(undefined).send };
}

test("schedules no resend once the last guest of an attempt is abandoned", () => {
  const { claimant } = newClaimant();
  claimant.propose("g", { kind: "refresh" });
  claimant.flush(at(0));
  claimant.abandon("g");
  claimant.tick(at(3_000));
  expect(claimant.nextResendMs).toBe(Number.POSITIVE_INFINITY);
});

test("resends a slightly early FENCE only to the voter that refused it, as soon as its delay is over", () => {
  const { claimant, sent } = newClaimant();
  claimant.propose("g", { kind: "claim", evenIfReserved: false });
  claimant.flush(at(0));
  const { ballot } = sent().map(({ message }) => message as Prepare)[0] ?? { ballot: { n: 0, host: "", life: 0 } };
  const value = { owner: "h9", inc: 4, epoch: 2, runId: "r" };
  const promise: Omit<PrepareReply, "voter"> = {
    kind: "prepare-reply",
    ...header,
    ballot,
    owners: [{ host: "h9", inc: 4, remainingMs: 0 }],
    results: [{ guest: "g", acceptedBallot: { n: 0, host: "h9", life: 1 }, value }],
  };
  for (const voter of ["disk-v1", "disk-v2"]) claimant.onPrepareReply({ ...promise, voter }, at(5));
  expect(sent().map(({ to, message }) => `${message.kind} ${to}`)).toEqual(["fence v1", "fence v2", "fence v3"]);
  const reply = (voter: string, verdict: FenceReply["verdict"]) =>
    claimant.onFenceReply({ kind: "fence-reply", ...header, host: "h9", inc: 4, voter, verdict }, at(10));
  reply("disk-v1", { kind: "ack" });
  reply("disk-v2", { kind: "live", remainingMs: 1 });
  expect(claimant.nextResendMs).toBe(15);
  claimant.tick(at(14));
  expect(sent()).toEqual([]);
  claimant.tick(at(15));
  expect(sent().map(({ to, message }) => `${(message as Fence).kind} ${to}`)).toEqual(["fence v2"]);
  claimant.tick(at(20));
  expect(sent()).toEqual([]);
});
