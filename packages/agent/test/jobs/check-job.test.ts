import type { GuestView } from "@berth/claims";
import type { StepKind } from "@berth/records/jobs/job";
import { expect, test } from "vitest";
import { buildSnapshot, firstClaim } from "../../../../test/support/snapshot-builder.ts";
import { checkJob } from "../../src/operations/check-request.ts";

const owners = { here: "h1", near: "h2", far: "h3" };

/** Checks a job on h1 while h3, the only voter, is silent. */
function check(kind: StepKind, guest: string, view: Partial<GuestView> = {}, leaseRemainingMs = 0) {
  const { claims, ...rest } = buildSnapshot({
    hosts: ["h1", "h2", "h3"],
    guests: owners,
    voters: ["h3"],
    silent: { h3: 60 },
  });
  const guests = Object.entries(owners).map(
    ([name, owner]): GuestView => ({
      guest: name,
      phase: "idle",
      owned: owner === "h1",
      reason: "",
      claim: firstClaim(owner),
      ...view,
    }),
  );
  return () =>
    checkJob({ guests: [guest], steps: [{ kind }] }, { ...rest, claims: { ...claims, guests, leaseRemainingMs } });
}

test("without a quorum, a deletion is refused if it would wait for an owner that needs its lease", () => {
  expect(check("retire", "here")).toThrow("h1 cannot shut here down");
  expect(check("retire", "near")).toThrow("h2 cannot shut near down");
  expect(check("retire", "here", { isInGossipMode: true, phase: "isolated" })).toThrow("no quorum");
});

test("a job that waits for no such owner is accepted", () => {
  expect(check("policy", "here")).not.toThrow();
  expect(check("retire", "unowned")).not.toThrow();
  expect(check("retire", "far")).not.toThrow();
  expect(check("retire", "here", { isInGossipMode: true })).not.toThrow();
  expect(check("retire", "here", {}, 5_000)).not.toThrow();
});
