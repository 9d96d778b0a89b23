import type { GuestView } from "@berth/claims";
import { describe, expect, test } from "vitest";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { type HookInput, hookVerdict } from "../../src/api/hook/hook-verdict.ts";

const claim = (owner: string | null) => ({ owner, inc: 1, epoch: 3, runId: "r" });
const view = (differences: Partial<GuestView>): GuestView => ({
  guest: "web1",
  phase: "idle",
  owned: false,
  reason: "",
  ...differences,
});
const promise = guestPromise("web1", { action: { policy: "fix", ifElapsedMinutes: 0, expireAfterMinutes: 1 } });

function verdict(differences: Partial<HookInput>): string {
  const result = hookVerdict({
    guest: "web1",
    self: "h1",
    promise,
    view: undefined,
    isOwnStart: false,
    leased: true,
    policyKnown: true,
    promisedBefore: false,
    isGuarded: false,
    ...differences,
  });
  return result.kind === "allowed" ? "allowed" : result.sentence;
}

describe("a start that libvirt's hook checks", () => {
  test("is allowed for a guest that policy does not promise", () => {
    expect(verdict({ promise: undefined })).toBe("allowed");
  });

  test("is refused for a stopped guest, even on its owner", () => {
    const stopped = view({ owned: true, claim: claim("h1"), stoppedBy: "ann" });
    expect(verdict({ view: stopped })).toMatch(/^web1 is stopped by ann: start it with `berth start .*web1`$/);
  });

  test("is allowed for a guest whose promise is only to warn", () => {
    expect(verdict({ promise: { ...promise, action: { ...promise.action, policy: "warn" } } })).toBe("allowed");
  });

  test("is allowed if the agent itself starts the guest", () => {
    expect(verdict({ isOwnStart: true })).toBe("allowed");
  });

  test("is refused for the agent's own start if the lease has expired", () => {
    const owned = view({ claim: claim("h1"), owned: true });
    expect(verdict({ isOwnStart: true, leased: false, view: owned })).toContain("has lost its lease");
  });

  test("is refused on the owner while the guest's state is unknown", () => {
    const unknown = view({ claim: claim("h1"), owned: true, phase: "unknown", reason: "its state is unknown: why" });
    expect(verdict({ view: unknown })).toBe("web1 may be running already, because its state is unknown: why");
  });

  test("is refused with the owner's name and a remedy if another host owns the guest", () => {
    expect(verdict({ view: view({ claim: claim("h2") }) })).toBe(
      "web1 is owned by h2, not by h1: start it there, or move it here with `berth move web1 --to h1`",
    );
  });

  test("is refused if the guest is promised on other hosts only, whether or not its owner is known", () => {
    const elsewhere = { promise: undefined, isGuarded: true };
    expect(verdict({ ...elsewhere, view: view({ claim: claim("h2") }) })).toContain("web1 is owned by h2, not by h1");
    expect(verdict(elsewhere)).toContain("promised on other hosts only");
    expect(verdict({ ...elsewhere, view: view({ claim: claim("h1"), owned: true }) })).toBe("allowed");
  });

  test("is refused if no host is known to own the guest", () => {
    expect(verdict({ view: view({ claim: claim(null) }) })).toContain("no host is known to own it");
  });

  test("is allowed on the owner while its lease is valid, and refused afterwards", () => {
    const owned = view({ claim: claim("h1"), owned: true });
    expect(verdict({ view: owned })).toBe("allowed");
    expect(verdict({ view: owned, leased: false })).toContain("has lost its lease");
  });

  test("is refused if policy wants the guest down", () => {
    const owned = view({ claim: claim("h1"), owned: true });
    expect(verdict({ view: owned, promise: { ...promise, state: "down" } })).toBe("policy wants web1 down");
  });

  test("is refused for a previously promised guest while no policy is in force", () => {
    const unknown = { promise: undefined, policyKnown: false };
    expect(verdict({ ...unknown, promisedBefore: true })).toContain("no policy is in force here");
    expect(verdict(unknown)).toBe("allowed");
  });
});
