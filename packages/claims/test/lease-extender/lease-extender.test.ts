import { describe, expect, test } from "vitest";
import {
  type ExtendedLease,
  type ExtenderCommand,
  type ExtenderReport,
  type Extension,
  withExtension,
} from "../../src/base/extender-types.ts";
import { profiles } from "../../src/base/profile.ts";
import { LeaseExtender } from "../../src/lease-extender/lease-extender.ts";
import { productionRules } from "../../src/rules/rules.ts";

const at = (ms: number) => ({ bootMs: ms, monoMs: ms });
const name = { cfg: 1, inc: 3, nonce: "n" };
const request = (attempt: number, change = {}): Extension => ({ kind: "extend", ...name, life: 7, attempt, ...change });

function extenderWith(command: ExtenderCommand, rules = productionRules) {
  const host = {
    nowMs: 0,
    /** How long the thread is descheduled before a report is visible. */
    reportTakesMs: 0,
    wakeMs: 0,
    orders: [command],
    reports: [] as ExtenderReport[],
    published: [] as ExtendedLease[],
    sent: [] as Extension[],
  };
  const keeper = new LeaseExtender(
    {
      now: () => at(host.nowMs),
      wakeAt: (bootMs) => {
        host.wakeMs = bootMs;
      },
      takeCommands: () => host.orders.splice(0),
      report: (report) => {
        host.nowMs += host.reportTakesMs;
        host.reports.push(report);
      },
      publish: (lease) => host.published.push(lease),
      send: (_, message) => host.sent.push(message),
    },
    rules,
  );
  return Object.assign(host, { keeper });
}

describe("the lease extender at a voter", () => {
  const grant: ExtenderCommand = { kind: "grant", grant: { ...name, host: "h1", expires: at(5_000), grantMs: 5_000 } };

  test("extends a valid lease repeatedly from the current time, and reports each extension to the voter", () => {
    const voter = extenderWith(grant);
    for (const attempt of [1, 2]) {
      voter.nowMs += 4_000;
      expect(voter.keeper.receive("h1", request(attempt))).toEqual({ ...request(attempt), kind: "extended" });
    }
    expect(voter.reports).toMatchObject([{ expires: at(9_000) }, { expires: at(13_000) }]);
  });

  test.each([{ cfg: 2 }, { inc: 4 }, { nonce: "clone" }])("does not grant a request with %o", (change) => {
    expect(extenderWith(grant).keeper.receive("h1", request(1, change))).toBeUndefined();
  });

  test("does not extend an expired lease, a revoked lease, or another host's lease", () => {
    const [late, revoked] = [extenderWith(grant), extenderWith(grant)];
    expect(late.keeper.receive("h2", request(1))).toBeUndefined();
    late.nowMs = 5_000;
    expect(late.keeper.receive("h1", request(1))).toBeUndefined();
    revoked.orders.push({ kind: "revoke", host: "h1" });
    expect(revoked.keeper.receive("h1", request(1))).toBeUndefined();
    expect([...late.reports, ...revoked.reports]).toEqual([]);
  });

  test("sends no reply if the lease expired before the voter could see the report, unless the rule is weakened", () => {
    const replies = [productionRules, { ...productionRules, extendsGrant: () => true }].map((rules) => {
      const voter = Object.assign(extenderWith(grant, rules), { nowMs: 4_990, reportTakesMs: 20 });
      return voter.keeper.receive("h1", request(1))?.kind;
    });
    expect(replies).toEqual([undefined, "extended"]);
  });

  test("answers a duplicate request without extending the lease, and ignores an older request", () => {
    const voter = extenderWith(grant);
    voter.keeper.receive("h1", request(5));
    voter.nowMs = 1_000;
    expect(voter.keeper.receive("h1", request(5))).toBeDefined();
    expect(voter.keeper.receive("h1", request(4))).toBeUndefined();
    expect(voter.keeper.receive("h1", request(9, { life: 6 }))).toBeUndefined();
    expect(voter.reports).toHaveLength(1);
    expect(voter.keeper.receive("h1", request(1, { life: 8 }))).toBeDefined();
  });
});

describe("the lease extender at a holder", () => {
  const voters = ["h1", "h2", "h3"].map((host) => ({ host, voter: `disk-${host}` }));
  const lease = { ...name, life: 7, bootId: "b", voters, profile: profiles.lan, validUntil: at(4_000) };

  function lateHolder(giveUpMs = 60_000) {
    const holder = extenderWith({ kind: "own", lease, giveUpMs });
    holder.keeper.wake();
    expect([holder.sent, holder.wakeMs]).toEqual([[], 1_250]);
    holder.nowMs = 1_250;
    holder.keeper.wake();
    const reply = (from: string, change = {}) =>
      holder.keeper.receive(from, request(1, { kind: "extended", ...change }));
    return Object.assign(holder, { reply });
  }

  test("extends a late lease once a majority replies, counted from the time of the request", () => {
    const holder = lateHolder();
    expect(holder.sent).toEqual([request(1), request(1), request(1)]);
    holder.nowMs = 2_000;
    for (const from of ["h1", "h1", "stranger"]) holder.reply(from);
    for (const change of [{ life: 6 }, { cfg: 2 }, { inc: 2 }, { attempt: 2 }]) holder.reply("h2", change);
    expect(holder.published).toEqual([]);
    holder.reply("h2");
    expect(holder.published).toEqual([{ bootId: "b", inc: 3, deadline: at(5_250) }]);
    expect(holder.reports).toMatchObject(holder.published);
  });

  test("leaves an expired lease to the protocol machine", () => {
    const holder = lateHolder();
    holder.nowMs = 4_000;
    for (const from of ["h1", "h2"]) holder.reply(from);
    expect(holder.published).toEqual([]);
  });

  test("keeps the voters' grants alive while its lease from a longer profile hides late renewals", () => {
    const holder = extenderWith({ kind: "own", lease: { ...lease, validUntil: at(6_500) }, giveUpMs: 60_000 });
    const requestedMs: number[] = [];
    for (; holder.nowMs <= 3_750; holder.nowMs = holder.wakeMs) {
      holder.keeper.wake();
      if (holder.sent.splice(0).length > 0) requestedMs.push(holder.nowMs);
    }
    expect(requestedMs).toEqual([0, 1_000, 2_000, 3_750]);
  });

  test("requests no extension for an agent that is stuck", () => {
    expect(lateHolder(1_000).sent).toEqual([]);
  });
});

test("the dead-man takes an extension only from the same boot and incarnation, and never an earlier deadline", () => {
  const feed = { bootId: "b", inc: 3, deadline: at(100), killMs: 1, stopMs: 1, pollMs: 1, guests: [] };
  const deadlineWith = (change: object) =>
    withExtension(feed, { bootId: "b", inc: 3, deadline: at(200), ...change })?.deadline.bootMs;
  expect([{}, { bootId: "a" }, { inc: 2 }, { deadline: at(50) }].map(deadlineWith)).toEqual([200, 100, 100, 100]);
});
