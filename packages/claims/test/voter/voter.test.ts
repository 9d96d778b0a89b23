import { expect, test } from "vitest";
import { Membership } from "../../src/base/membership.ts";
import { Outbox } from "../../src/base/outbox.ts";
import { profiles } from "../../src/base/profile.ts";
import type { Now } from "../../src/base/time.ts";
import type { Ballot, ClaimValue, Profile } from "../../src/base/types.ts";
import { guestsPerMessage, type Message, type VoterRequest } from "../../src/formats/messages.ts";
import { applyRecord, type DurableRecord } from "../../src/formats/records.ts";
import { encodeRunId, namedRun } from "../../src/formats/run-id.ts";
import { HoldOrders } from "../../src/hold/hold-orders.ts";
import { productionRules } from "../../src/rules/rules.ts";
import { Voter } from "../../src/voter/voter.ts";
import { configuration } from "../support/small-machine.ts";

class OneVoter {
  readonly store = new Map<string, DurableRecord>();
  now: Now = { bootMs: 1_000, monoMs: 1_000 };
  readonly outbox = new Outbox({ rules: productionRules });
  #runNumber = 0;
  #voter: Voter;

  readonly #profile: Profile;

  constructor(profile: Profile = profiles.lan) {
    this.#profile = profile;
    applyRecord(this.store, { kind: "voter-active", value: { cfg: 1 } });
    this.#voter = this.#start();
  }

  #start(): Voter {
    const config = { ...configuration(["v1", "v2", "v3"]), profile: this.#profile };
    const membership = new Membership({ outbox: this.outbox }, { fleet: "f", config });
    const durable = [...this.store.values()];
    return new Voter(
      { rules: productionRules, outbox: this.outbox, membership },
      {
        disk: "disk-v1",
        self: "v1",
        life: ++this.#runNumber,
        durable,
        holds: new HoldOrders({ rules: productionRules, outbox: this.outbox }, durable, this.now),
      },
      this.now,
    );
  }

  restart(): void {
    this.#voter = this.#start();
  }

  advance(ms: number, monoMs = ms): this {
    this.now = { bootMs: this.now.bootMs + ms, monoMs: this.now.monoMs + monoMs };
    return this;
  }

  request(
    from: string,
    request: VoterRequest,
  ): { readonly reply: Message | undefined; readonly persisted: readonly DurableRecord[] } {
    this.#voter.handle(from, request, this.now);
    const { persist, send } = this.outbox.take(undefined);
    for (const record of persist) applyRecord(this.store, record);
    return { reply: send[0]?.message, persisted: persist };
  }

  renew(from: string, inc = 1, nonce = "n", attempt = 1) {
    const { reply } = this.request(from, { kind: "renew", fleet: "f", cfg: 1, life: 1, inc, nonce, attempt });
    return reply?.kind === "renew-reply" ? reply : undefined;
  }

  fence(host: string, inc = 1, confirmedBy?: string) {
    const operator = confirmedBy === undefined ? {} : { confirmedBy };
    const { reply } = this.request("h9", { kind: "fence", fleet: "f", cfg: 1, life: 1, host, inc, ...operator });
    return reply?.kind === "fence-reply" ? reply.verdict.kind : undefined;
  }

  prepare(ballot: Ballot, guest = "g") {
    const { reply } = this.request(ballot.host, {
      kind: "prepare",
      fleet: "f",
      cfg: 1,
      life: 1,
      ballot,
      guests: [guest],
    });
    return reply?.kind === "prepare-reply" ? reply.results[0] : undefined;
  }

  accept(ballot: Ballot, value: ClaimValue, guest = "g") {
    const values = [{ guest, value }];
    const { reply } = this.request(ballot.host, { kind: "accept", fleet: "f", cfg: 1, life: 1, ballot, values });
    return reply?.kind === "accept-reply" ? reply.results[0] : undefined;
  }
}

const lan = productionRules.grantMs(configuration([]).profile);
const ballot = (n: number, host = "h1"): Ballot => ({ n, host, life: 1 });
const value = (owner: string, inc = 1, epoch = 1): ClaimValue => ({ owner, inc, epoch, runId: "r" });

/** A voter past its quarantine. */
function settled(): OneVoter {
  return new OneVoter().advance(lan + 1);
}

test("RENEW of a live incarnation is acknowledged with its attempt number and agent run", () => {
  const reply = settled().renew("h1", 1, "n", 7);
  expect(reply).toMatchObject({ verdict: { kind: "ack" }, attempt: 7, life: 1, voter: "disk-v1", late: [] });
});

test("RENEW of a fenced incarnation is answered with fenced, also after a restart of the voter", () => {
  const v = settled();
  v.renew("h1");
  v.advance(lan + 1);
  expect(v.fence("h1")).toBe("ack");
  expect(v.renew("h1")?.verdict).toEqual({ kind: "fenced", fenced: 1 });
  v.restart();
  expect(v.renew("h1")?.verdict).toEqual({ kind: "fenced", fenced: 1 });
});

test("RENEW of the same incarnation with another nonce is refused as coming from a clone", () => {
  const v = settled();
  v.renew("h1", 1, "original");
  expect(v.renew("h1", 1, "copy")?.verdict).toEqual({ kind: "clone" });
  expect(v.renew("h1", 1, "original")?.verdict).toEqual({ kind: "ack" });
});

test("a newer incarnation waits while the old one's lease is live here, and then fences the old one", () => {
  const v = settled();
  v.renew("h1", 1);
  expect(v.renew("h1", 2, "m")?.verdict.kind).toBe("wait");
  v.advance(lan + 1);
  expect(v.renew("h1", 2, "m")?.verdict).toEqual({ kind: "ack" });
  // A host that is still at 1 has lost the nonce of 2, so its next incarnation must be 3.
  expect(v.renew("h1", 1)?.verdict).toEqual({ kind: "fenced", fenced: 2 });
});

test("a newer incarnation waits while the voter is in quarantine, because the voter has forgotten its grants", () => {
  const v = settled();
  v.renew("h1", 1);
  v.restart();
  expect(v.renew("h1", 2, "m")?.verdict.kind).toBe("wait");
  expect(v.renew("h1", 1)?.verdict.kind).toBe("ack");
});

test("a newer incarnation is on the disk before it is acknowledged", () => {
  const v = settled();
  const { persisted } = v.request("h1", { kind: "renew", fleet: "f", cfg: 1, life: 1, inc: 4, nonce: "n", attempt: 1 });
  expect(persisted).toEqual([{ kind: "voter-host", host: "h1", value: { inc: 4, nonce: "n", fenced: 0 } }]);
});

test("FENCE is refused while the lease is live here, and granted once it has expired at the voter", () => {
  const v = settled();
  v.renew("h1");
  v.advance(lan - 10);
  expect(v.fence("h1")).toBe("live");
  v.advance(20);
  expect(v.fence("h1")).toBe("ack");
});

test("FENCE is refused until both clocks of the voter have reached the end of the lease", () => {
  const v = settled();
  v.renew("h1");
  v.advance(lan + 1, 0);
  expect(v.fence("h1")).toBe("live");
  v.advance(0, lan + 1);
  expect(v.fence("h1")).toBe("ack");
});

test("FENCE is refused during a voter's quarantine, the first lease length after its start", () => {
  const v = settled();
  v.restart();
  v.advance(lan - 10);
  expect(v.fence("h1")).toBe("live");
  v.advance(20);
  expect(v.fence("h1")).toBe("ack");
});

test("FENCE of an incarnation older than the known one is granted, even while the newer one has a lease", () => {
  const v = settled();
  v.renew("h1", 1);
  v.advance(lan + 1);
  expect(v.renew("h1", 3, "m")?.verdict).toEqual({ kind: "ack" });
  expect(v.fence("h1", 2)).toBe("ack");
  expect(v.fence("h1", 3)).toBe("live");
  expect(v.renew("h1", 3, "m")?.verdict).toEqual({ kind: "ack" });
});

test("a stored fence is not acknowledged again until the voter's quarantine is over", () => {
  const v = settled();
  expect(v.fence("h1")).toBe("ack");
  v.restart();
  expect(v.fence("h1")).toBe("live");
  expect(v.renew("h1")?.verdict).toEqual({ kind: "fenced", fenced: 1 });
  v.advance(lan + 1);
  expect(v.fence("h1")).toBe("ack");
});

test("FENCE is persisted before it is acknowledged, and a repeated FENCE writes nothing", () => {
  const v = settled();
  const first = v.request("h9", { kind: "fence", fleet: "f", cfg: 1, life: 1, host: "h1", inc: 3 });
  expect(first.persisted).toEqual([{ kind: "voter-host", host: "h1", value: { inc: 3, nonce: "", fenced: 3 } }]);
  const again = v.request("h9", { kind: "fence", fleet: "f", cfg: 1, life: 1, host: "h1", inc: 3 });
  expect(again.persisted).toEqual([]);
  expect(again.reply).toMatchObject({ verdict: { kind: "ack" } });
});

test("confirm-dead fences a host whose lease is still valid", () => {
  const v = settled();
  v.renew("h1");
  expect(v.fence("h1", 1, "ada")).toBe("ack");
  expect(v.renew("h1")?.verdict.kind).toBe("fenced");
});

test.each([
  ["stopped before a newer one appeared", [1, 2], 0, "ack"],
  ["still renews beside a newer one", [1, 2, 1], 0, "live"],
  ["renewed beside a newer one, but has stopped", [1, 2, 1], 2.5 * profiles.lan.renewMs, "ack"],
])("confirm-dead of an incarnation that %s", (_, renewals, afterMs, verdict) => {
  const v = settled();
  for (const inc of renewals) v.renew("h1", inc, `nonce ${inc}`);
  expect(v.advance(afterMs).fence("h1", 1, "ada")).toBe(verdict);
});

test("PREPARE promises its ballot and returns the accepted value, and a lower ballot is rejected with the promised one", () => {
  const v = settled();
  expect(v.prepare(ballot(2))).toEqual({ guest: "g" });
  expect(v.accept(ballot(2), value("h1"))).toEqual({ guest: "g" });
  expect(v.prepare(ballot(3, "h2"))).toEqual({ guest: "g", acceptedBallot: ballot(2), value: value("h1") });
  expect(v.prepare(ballot(2))).toEqual({ guest: "g", rejectedBy: ballot(3, "h2") });
});

test("ACCEPT with a ballot below the promised one is rejected", () => {
  const v = settled();
  v.prepare(ballot(5, "h2"));
  expect(v.accept(ballot(4), value("h1"))).toEqual({ guest: "g", rejectedBy: ballot(5, "h2") });
});

test("promises and accepted values survive a restart of the voter", () => {
  const v = settled();
  v.prepare(ballot(5, "h2"));
  v.restart();
  expect(v.prepare(ballot(4))?.rejectedBy).toEqual(ballot(5, "h2"));
  v.accept(ballot(5, "h2"), value("h2"));
  v.restart();
  expect(v.prepare(ballot(6))?.value).toEqual(value("h2"));
});

test("ACCEPT of a claim whose incarnation is fenced here is refused", () => {
  const v = settled();
  v.fence("h1", 1);
  expect(v.accept(ballot(9), value("h1", 1))).toEqual({ guest: "g", fenced: true });
  expect(v.accept(ballot(9), value("h1", 2))).toEqual({ guest: "g" });
});

test("a fenced incarnation gets no new claim by adding a stop order to it", () => {
  const v = settled();
  v.fence("h1", 1);
  const claim = {
    ...value("h1", 1),
    runId: encodeRunId({ run: namedRun("run"), stop: { guest: "g", serial: 5, by: "ann", remainingMs: 0 } }),
  };
  expect(v.accept({ ...ballot(9), host: "h1" }, claim)).toEqual({ guest: "g", fenced: true });
});

test("a ballot in another host's name is not answered", () => {
  const { reply } = settled().request("h2", {
    kind: "prepare",
    fleet: "f",
    cfg: 1,
    life: 1,
    ballot: ballot(1, "h1"),
    guests: ["g"],
  });
  expect(reply).toBeUndefined();
});

test("PREPARE replies report when the owner can be fenced, so that no live host is fenced", () => {
  const v = settled();
  v.renew("h1");
  v.accept(ballot(1), value("h1"));
  const prepareReply = () =>
    v.request("h2", { kind: "prepare", fleet: "f", cfg: 1, life: 1, ballot: ballot(2, "h2"), guests: ["g"] }).reply;
  expect(prepareReply()).toMatchObject({ owners: [{ host: "h1", inc: 1, remainingMs: lan }] });
  v.advance(lan + 1);
  expect(prepareReply()).toMatchObject({ owners: [{ host: "h1", inc: 1, remainingMs: 0 }] });
});

test("a host that missed a renewal is listed in RENEW replies to other hosts, with its remaining time", () => {
  const v = settled();
  v.renew("h1");
  v.renew("h2");
  v.advance(1_600);
  expect(v.renew("h2")?.late).toEqual([{ host: "h1", inc: 1, remainingMs: lan - 1_600 }]);
  v.renew("h1");
  v.advance(100);
  expect(v.renew("h2")?.late).toEqual([]);
});

test("under a long profile a host is listed as late only in the last 10 s of its grant", () => {
  const grantMs = productionRules.grantMs(profiles.wan);
  const v = new OneVoter(profiles.wan).advance(grantMs + 1);
  v.renew("h1");
  expect(v.advance(20_000).renew("h2")?.late).toEqual([]);
  expect(v.advance(grantMs - 29_000).renew("h2")?.late).toEqual([{ host: "h1", inc: 1, remainingMs: 9_000 }]);
});

test.each([
  [4_000, 5_000],
  [30_000, 30_000],
  [600_000, 65_000],
])("a voter that lost contact with most hosts for %i ms spares a late host for %i ms", (outageMs, graceMs) => {
  const v = settled();
  for (const host of ["h1", "h2", "h3"]) v.renew(host);
  v.advance(outageMs);
  v.renew("h2");
  expect(v.fence("h1")).toBe("live");
  v.advance(graceMs - 100);
  expect(v.fence("h1")).toBe("live");
  v.advance(200);
  expect(v.fence("h1")).toBe("ack");
});

test("a host gets one grace per absence, and none once it has returned", () => {
  const v = settled();
  for (const host of ["h1", "h2", "h3"]) v.renew(host);
  v.advance(30_000).renew("h2");
  v.renew("h3");
  expect(v.advance(6_000).fence("h3")).toBe("ack");
  v.advance(30_000).renew("h2");
  expect(v.advance(5_100).fence("h1")).toBe("ack");
});

test("fencing is not delayed if one host dies while the others keep renewing", () => {
  const v = settled();
  for (const host of ["h1", "h2", "h3"]) v.renew(host);
  for (let i = 0; i < 10; i += 1) {
    v.advance(1_000);
    v.renew("h2");
    v.renew("h3");
  }
  expect(v.fence("h1")).toBe("ack");
});

test("a request under an older configuration gets a notice of the current one, and a request under a newer one gets no reply", () => {
  const v = settled();
  const renew = { kind: "renew", fleet: "f", life: 1, inc: 1, nonce: "n", attempt: 1 } as const;
  expect(v.request("h1", { ...renew, cfg: 0 }).reply).toMatchObject({ kind: "config-notice", sealed: false });
  expect(v.request("h1", { ...renew, cfg: 2 }).reply).toBeUndefined();
});

test("a sealed voter grants, promises, accepts and fences nothing, and names the next configuration, also after a restart", () => {
  const v = settled();
  const next = { ...configuration(["v1", "v4", "v5"]), number: 2 };
  expect(v.request("h1", { kind: "seal", fleet: "f", cfg: 1, life: 1, next }).reply).toMatchObject({ sealed: true });
  v.restart();
  const requests: VoterRequest[] = [
    { kind: "renew", fleet: "f", cfg: 1, life: 1, inc: 1, nonce: "n", attempt: 1 },
    { kind: "prepare", fleet: "f", cfg: 1, life: 1, ballot: ballot(1), guests: ["g"] },
    { kind: "accept", fleet: "f", cfg: 1, life: 1, ballot: ballot(1), values: [{ guest: "g", value: value("h1") }] },
    { kind: "fence", fleet: "f", cfg: 1, life: 1, host: "h2", inc: 1 },
  ];
  for (const request of requests) {
    const { reply, persisted } = v.request("h1", request);
    expect(reply).toMatchObject({ kind: "config-notice", sealed: true, config: { number: 2 } });
    expect(persisted).toEqual([]);
  }
});

test("the largest replies, with names of 64 and peer ids of 52 characters, stay below 64 KiB", () => {
  const v = settled();
  const name = (prefix: string, i: number, length: number) => `${prefix}${i}`.padEnd(length, "x");
  const guests = Array.from({ length: guestsPerMessage }, (_, i) => name("guest", i, 64));
  const life = 281_474_976_710_655;
  guests.forEach((guest, i) => {
    const owner = name("peer", i, 52);
    v.renew(owner, 1_000_000);
    const accepted: Ballot = { n: 1_000_000 + i, host: owner, life };
    v.accept(
      accepted,
      { owner, inc: 1_000_000, epoch: 1_000_000, runId: `${owner}/${life}/1000000`, next: owner },
      guest,
    );
  });
  const high: Ballot = { n: 9_000_000, host: name("peer", 999, 52), life };
  const request = { fleet: "f", cfg: 1, life, guests, ballot: high } as const;
  const { reply } = v.request(high.host, { kind: "prepare", ...request });
  expect(JSON.stringify(reply).length).toBeLessThan(65_536);
  v.advance(2_000);
  expect(JSON.stringify(v.renew(high.host)).length).toBeLessThan(65_536);
  v.request("h1", { kind: "seal", fleet: "f", cfg: 1, life: 1, next: { ...configuration(["v1"]), number: 2 } });
  let cursor = "";
  for (let page = 0; page < 9; page += 1) {
    const snapshotReply = v.request("h1", { kind: "snapshot", fleet: "f", cfg: 1, life: 1, cursor }).reply;
    expect(JSON.stringify(snapshotReply).length).toBeLessThan(65_536);
    if (snapshotReply?.kind !== "snapshot-reply" || snapshotReply.nextCursor === undefined) return;
    cursor = snapshotReply.nextCursor;
  }
  throw new Error("the snapshot has no end");
});

test("answers a repeated PREPARE or ACCEPT as before, without writing it again", () => {
  const voter = new OneVoter();
  const head = { fleet: "f", cfg: 1, life: 1, ballot: { n: 1, host: "h1", life: 1 } };
  const value = { owner: "h1", inc: 1, epoch: 1, runId: "r" };
  const accept = { ...head, kind: "accept", values: [{ guest: "g", value }] } as const;
  for (const request of [{ ...head, kind: "prepare", guests: ["g"] } as const, accept]) {
    const first = voter.request("h1", request);
    expect(first.persisted).toHaveLength(1);
    expect(voter.request("h1", request)).toEqual({ reply: first.reply, persisted: [] });
  }
  expect(voter.request("h1", { ...accept, ballot: { ...head.ballot, n: 2 } }).persisted).toHaveLength(1);
});
