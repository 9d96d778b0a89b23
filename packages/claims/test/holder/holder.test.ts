import { expect, test } from "vitest";
import { Membership } from "../../src/base/membership.ts";
import { Outbox } from "../../src/base/outbox.ts";
import type { Now } from "../../src/base/time.ts";
import type { Message, RenewReply } from "../../src/formats/messages.ts";
import { Holder } from "../../src/holder/holder.ts";
import { productionRules } from "../../src/rules/rules.ts";
import { configuration } from "../support/small-machine.ts";

class OneHolder {
  readonly outbox = new Outbox({ rules: productionRules });
  readonly holder: Holder;
  readonly membership: Membership;
  now: Now = { bootMs: 10_000, monoMs: 10_000 };

  constructor() {
    const config = configuration(["v1", "v2", "v3"]);
    const membership = new Membership({ outbox: this.outbox }, { fleet: "f", config });
    this.membership = membership;
    const identity = { inc: 1, nonce: "n", bootId: "b", life: 3 };
    this.holder = new Holder(
      { rules: productionRules, outbox: this.outbox, membership },
      { host: "h1", identity, validUntil: undefined },
    );
  }

  advance(bootMs: number, monoMs = bootMs): this {
    this.now = { bootMs: this.now.bootMs + bootMs, monoMs: this.now.monoMs + monoMs };
    return this;
  }

  /** Makes the holder renew, and returns the attempt number. */
  send(): number {
    this.holder.renewSoon();
    this.holder.tick(this.now);
    const sent: Message | undefined = this.outbox.take(undefined).send[0]?.message;
    return sent?.kind === "renew" ? sent.attempt : 0;
  }

  reply(voter: string, attempt: number, verdict: RenewReply["verdict"] = { kind: "ack" }): void {
    const header = { kind: "renew-reply", fleet: "f", cfg: 1, life: 3, inc: 1, late: [] } as const;
    this.holder.onRenewReply({ ...header, voter, attempt, verdict }, this.now);
  }

  get leased(): boolean {
    return this.holder.isLeased(this.now);
  }
}

test("the lease counts from before the request was sent, however late the replies arrive", () => {
  const h = new OneHolder();
  const attempt = h.send();
  h.advance(3_000);
  h.reply("disk-v1", attempt);
  h.reply("disk-v2", attempt);
  expect(h.holder.validUntil).toEqual({ bootMs: 14_000, monoMs: 14_000 });
});

test("a lease from the former voters stays valid, but does not count as granted by the current ones", () => {
  const h = new OneHolder();
  const attempt = h.send();
  h.reply("disk-v1", attempt);
  h.reply("disk-v2", attempt);
  expect(h.holder.isGrantedByCurrent(h.now)).toBe(true);
  h.membership.adopt({ ...configuration(["v4"]), number: 2 });
  expect(h.leased).toBe(true);
  expect(h.holder.isGrantedByCurrent(h.now)).toBe(false);
});

test("a lease counts as steady once it has been held for its full length, and not right after it was regained", () => {
  const h = new OneHolder();
  const renewedAfter = (ms: number) => {
    const attempt = h.advance(ms).send();
    h.reply("disk-v1", attempt);
    h.reply("disk-v2", attempt);
    return h.holder.isSteady(h.now);
  };
  const seen = [0, 2_000, 2_000, 4_000, 3_999, 1].map(renewedAfter);
  expect(seen).toEqual([false, false, true, false, false, true]);
});

test("duplicate replies of one voter count once", () => {
  const h = new OneHolder();
  const attempt = h.send();
  h.reply("disk-v1", attempt);
  h.reply("disk-v1", attempt);
  expect(h.leased).toBe(false);
  h.reply("disk-v3", attempt);
  expect(h.leased).toBe(true);
});

test("acks for different attempts do not add up to a majority", () => {
  const h = new OneHolder();
  h.reply("disk-v1", h.send());
  h.advance(500);
  h.reply("disk-v2", h.send());
  expect(h.leased).toBe(false);
});

test("ignores a reply that arrives after the lease that it grants has expired", () => {
  const h = new OneHolder();
  const attempt = h.send();
  h.reply("disk-v1", attempt);
  h.advance(4_000);
  h.reply("disk-v2", attempt);
  expect(h.leased).toBe(false);
});

test("an older attempt that is answered late never shortens the lease", () => {
  const h = new OneHolder();
  const first = h.send();
  h.advance(1_000);
  const second = h.send();
  for (const voter of ["disk-v1", "disk-v2"]) h.reply(voter, second);
  for (const voter of ["disk-v1", "disk-v2"]) h.reply(voter, first);
  expect(h.holder.validUntil).toEqual({ bootMs: 15_000, monoMs: 15_000 });
});

test.each([
  ["boot-time", 4_000, 0],
  ["monotonic", 0, 4_000],
])("the lease is over when the %s clock alone has reached its end", (_clock, bootMs, monoMs) => {
  const h = new OneHolder();
  const attempt = h.send();
  for (const voter of ["disk-v1", "disk-v2"]) h.reply(voter, attempt);
  expect(h.leased).toBe(true);
  h.advance(bootMs, monoMs);
  expect(h.leased).toBe(false);
});

test("a fence by one voter does not end the incarnation, but a fence by a majority does", () => {
  const h = new OneHolder();
  const attempt = h.send();
  h.reply("disk-v1", attempt, { kind: "fenced", fenced: 1 });
  h.reply("disk-v1", attempt, { kind: "fenced", fenced: 1 });
  expect(h.holder.isFenced).toBe(false);
  h.reply("disk-v2", attempt, { kind: "fenced", fenced: 1 });
  expect(h.holder.isFenced).toBe(true);
});

test("a new incarnation is above every fenced one, is persisted, and has no lease", () => {
  const h = new OneHolder();
  const attempt = h.send();
  for (const voter of ["disk-v1", "disk-v2"]) h.reply(voter, attempt, { kind: "fenced", fenced: 6 });
  expect(h.holder.reincarnate({ nonce: "m", bootId: "b" })).toMatchObject({ inc: 7, nonce: "m", life: 3 });
  expect(h.outbox.take(undefined).persist).toContainEqual({
    kind: "identity",
    value: { inc: 7, nonce: "m", bootId: "b", life: 3 },
  });
  expect(h.leased).toBe(false);
});

test("computes from the voters' lists of late hosts when a majority would fence a host", () => {
  const h = new OneHolder();
  const late = (voter: string, remainingMs: number) =>
    h.holder.late.learn(voter, [{ host: "h9", inc: 2, remainingMs }], h.now);
  late("disk-v1", 500);
  const voters = ["disk-v1", "disk-v2", "disk-v3"];
  expect(h.holder.late.fenceableFromMs(voters, "h9", 2)).toBe(Number.POSITIVE_INFINITY);
  late("disk-v2", 900);
  late("disk-v3", 2_000);
  expect(h.holder.late.fenceableFromMs(voters, "h9", 2)).toBe(10_900);
  expect(h.holder.late.fenceableFromMs(voters, "h9", 3)).toBe(Number.POSITIVE_INFINITY);
  h.holder.late.learn("disk-v1", [], h.now);
  expect(h.holder.late.fenceableFromMs(voters, "h9", 2)).toBe(12_000);
});

test("a voter that lists an older incarnation counts toward a fence only once a voter that knows the current one does", () => {
  const h = new OneHolder();
  const late = (voter: string, inc: number, remainingMs: number) =>
    h.holder.late.learn(voter, [{ host: "h9", inc, remainingMs }], h.now);
  const voters = ["disk-v1", "disk-v2", "disk-v3"];
  late("disk-v1", 1, 0);
  late("disk-v2", 1, 0);
  expect(h.holder.late.fenceableFromMs(voters, "h9", 2)).toBe(Number.POSITIVE_INFINITY);
  late("disk-v2", 2, 900);
  expect(h.holder.late.fenceableFromMs(voters, "h9", 2)).toBe(10_900);
});

test("an early wake-up sends a renewal that is nearly due, but none right after the previous one", () => {
  const h = new OneHolder();
  h.send();
  const renewals = (aheadMs: number) => {
    h.holder.tick(h.now, aheadMs);
    return h.outbox.take(undefined).send.length;
  };
  h.advance(50);
  expect(renewals(900)).toBe(0);
  h.advance(50);
  expect(renewals(0)).toBe(0);
  expect(renewals(900)).toBe(3);
  h.advance(900);
  expect(renewals(0)).toBe(0);
  h.advance(100);
  expect(renewals(0)).toBe(3);
});

test("isStrained is true from when a renewal is a whole period overdue until the lease ends", () => {
  const h = new OneHolder();
  const attempt = h.send();
  h.reply("disk-v1", attempt);
  h.reply("disk-v2", attempt);
  expect([1_900, 200, 2_000].map((ms) => h.holder.isStrained(h.advance(ms).now))).toEqual([false, true, false]);
});

test("repeats a lost renewal as soon as a voter reconnects, but not a granted one", () => {
  const h = new OneHolder();
  const renewsAfterConnecting = (host: string) => {
    h.holder.onConnected(host, h.now);
    h.holder.tick(h.now);
    return h.outbox.take(undefined).send.length > 0;
  };
  const granted = h.send();
  h.reply("disk-v1", granted);
  h.reply("disk-v2", granted);
  h.advance(300);
  expect(renewsAfterConnecting("v3")).toBe(false);
  h.advance(700).send();
  h.advance(300);
  expect(renewsAfterConnecting("not-a-voter")).toBe(false);
  expect(renewsAfterConnecting("v3")).toBe(true);
});
