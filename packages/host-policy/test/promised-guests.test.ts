import type { PromisedGuest } from "@berth/claims";
import type { GuestPromise } from "@berth/model";
import { defaultAgentConfig } from "@berth/runtime/config/agent-config";
import { describe, expect, test } from "vitest";
import { guestPromise } from "../../../test/support/guest-promise.ts";
import { promisedGuests, type RuleSources } from "../src/promised-guests.ts";

const fix = { policy: "fix", ifElapsedMinutes: 0, expireAfterMinutes: 1 } as const;
const resources = { reachable: true, definable: true, uuid: "u", memoryKib: 1024, disks: [] };

function mapped(promise: GuestPromise, rules: Partial<RuleSources> = {}, differences: Partial<typeof resources> = {}) {
  const all = { ...defaultAgentConfig(), shutdownTimeoutMs: 300_000, ...rules };
  return promisedGuests({ promises: [promise], guarded: [] }, all, () => ({ ...resources, ...differences }));
}

function only(promise: GuestPromise, rules: Partial<RuleSources> = {}, differences = {}): PromisedGuest | undefined {
  return mapped(promise, rules, differences).guests[0];
}

describe("promisedGuests", () => {
  test.each([
    ["create", "running"],
    ["running", "running"],
    ["suspended", "suspended"],
    ["down", "down"],
    ["delete", "down"],
  ] as const)("maps the promised state %s to the wanted state %s", (state, wanted) => {
    expect(only(guestPromise("web1", { state, action: fix }))?.wanted).toBe(wanted);
  });

  test("a host is eligible only if the class holds, a definition is available and the guest is reachable", () => {
    const here = guestPromise("web1", { action: fix });
    expect(only(here)).toMatchObject({ classMatch: true, eligible: true, uuid: "u", memoryKib: 1024 });
    expect(only({ ...here, hostHolds: false })).toMatchObject({ classMatch: false, eligible: false });
    expect(only(here, {}, { reachable: false })).toMatchObject({ classMatch: true, eligible: false });
    expect(only(here, {}, { definable: false })).toMatchObject({ classMatch: true, eligible: false });
  });

  test("uses the text of the host class as the placement key", () => {
    expect(only(guestPromise("web1", { hostClass: "rack_a|rack_b", action: fix }))?.placementKey).toBe("rack_a|rack_b");
  });

  test("shortens the placement key of a class with fifty host names, and keeps it distinct from that of forty-nine", () => {
    const hosts = Array.from({ length: 50 }, (_, index) => `kvm_${index}_dc1_example_com`);
    const keyOf = (names: readonly string[]) =>
      only(guestPromise("web1", { hostClass: names.join("|"), action: fix }))?.placementKey ?? "";
    const keys = [keyOf(hosts), keyOf(hosts.slice(0, 49)), keyOf(hosts)];
    expect(keys[0]).toMatch(/^kvm_0_dc1_example_com\|kvm_1_dc1~[0-9a-f]{16}$/);
    expect(new Set(keys).size).toBe(2);
  });

  test("takes the shutdown timeout from the configuration", () => {
    expect(only(guestPromise("web1", { action: fix }))?.shutdownMs).toBe(300_000);
  });

  test.each([0, 900])("a guest's own shutdown timeout of %i s replaces it, and is no placement rule", (seconds) => {
    const guest = only({ ...guestPromise("web1", { action: fix }), placement: { shutdownTimeoutSeconds: seconds } });
    expect([guest?.shutdownMs, guest?.wishes]).toEqual([seconds * 1_000, undefined]);
  });

  test("a guest that is promised on other hosts only is included, but this host is not eligible for it", () => {
    const there = guestPromise("web1", { action: fix, state: "running" });
    const rules = { ...defaultAgentConfig(), shutdownTimeoutMs: 1 };
    const guarded = [
      there,
      guestPromise("both", { action: fix }),
      guestPromise("warned", { action: { ...fix, policy: "warn" } }),
    ];
    const promises = [guestPromise("both", { action: fix })];
    const { guests } = promisedGuests({ promises, guarded }, rules, () => resources);
    expect(guests.map(({ guest, eligible, guarded: isGuarded }) => [guest, eligible, isGuarded])).toEqual([
      ["both", true, undefined],
      ["web1", false, true],
    ]);
  });

  test("omits a promise whose action_policy is warn or nop", () => {
    for (const policy of ["warn", "nop"] as const)
      expect(mapped(guestPromise("web1", { action: { ...fix, policy } })).guests).toEqual([]);
  });

  test("per-guest rules override the fleet's protection defaults, and the promise's meta tags override both", () => {
    const rules: Partial<RuleSources> = {
      guestDefaults: { mode: "quorum", onIsolated: { kind: "down" }, keep: "longest_running" },
      guestRules: { web1: { keep: "newest_epoch", onIsolated: { kind: "pause" } } },
    };
    expect(only(guestPromise("other", { action: fix }), rules)).toMatchObject({ onIsolated: { kind: "down" } });
    expect(only(guestPromise("web1", { action: fix }), rules)).toMatchObject({
      mode: "quorum",
      onIsolated: { kind: "pause" },
      keep: "newest_epoch",
    });
    const meta = ["mode=gossip", "on_isolated=pause_then_down:60", "keep=longest_running", "owner=the web team"];
    expect(mapped(guestPromise("web1", { action: fix, meta }), rules)).toMatchObject({
      guests: [{ mode: "gossip", onIsolated: { kind: "pause-then-down", afterMs: 60_000 }, keep: "longest_running" }],
      diagnostics: [],
    });
  });

  test.each([
    ["mode=both", "mode must be quorum or gossip"],
    ["keep=oldest", "keep must be longest_running or newest_epoch"],
    ["on_isolated=pause_then_down", "on_isolated must be pause, run_if_pinned, hold, down"],
    ["on_shutdown=off", "on_shutdown must be restart or stop"],
    ["on_isolated=run", "on_isolated=run needs mode=gossip"],
  ])(
    "reports the invalid meta tag %s with its position, and keeps the guest's default protection",
    (entry, message) => {
      const position = { file: "fleet.cf", line: 7, column: 3 };
      const { guests, diagnostics } = mapped(guestPromise("web1", { action: fix, meta: [entry], position }));
      expect(guests).toMatchObject([{ mode: "quorum", onIsolated: { kind: "pause" }, keep: "longest_running" }]);
      expect(diagnostics).toMatchObject([{ severity: "warning", code: "META_RULE_INVALID", position }]);
      expect(diagnostics[0]?.message).toContain(message);
    },
  );

  test("accepts on_isolated=run for a guest in gossip mode", () => {
    const { guests, diagnostics } = mapped(
      guestPromise("web1", { action: fix, meta: ["on_isolated=run", "mode=gossip"] }),
    );
    expect(guests).toMatchObject([{ mode: "gossip", onIsolated: { kind: "run" } }]);
    expect(diagnostics).toEqual([]);
  });
});
