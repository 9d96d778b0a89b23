import { describe, expect, it } from "vitest";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { fleetFindingCodes, fleetFindings } from "../../src/membership/fleet-findings.ts";

const fix = { policy: "fix", ifElapsedMinutes: 0, expireAfterMinutes: 1 } as const;
const down = { notOwnedState: "down" } as const;
const suspended = { notOwnedState: "suspended" } as const;

describe("warnings about features that a fleet does not support", () => {
  it("reports nothing for an ordinary policy", () => {
    expect(fleetFindings([guestPromise("web1", { action: fix })], down)).toEqual([]);
  });

  it("reports each promise whose outcome defines classes, listing each class once", () => {
    const classes = { promise_repaired: ["web1_up", "any_up"], promise_kept: ["any_up"] };
    const [finding, ...more] = fleetFindings([guestPromise("web1", { classes }), guestPromise("web2")], down);
    expect(more).toEqual([]);
    expect(finding).toMatchObject({ severity: "warning", code: "FLEET_OUTCOME_CLASSES" });
    expect(finding?.message).toMatch(/^guest web1 defines classes web1_up, any_up by its outcome/);
  });

  it.each(["create", "running"] as const)("reports not_owned_state: suspended once for guests promised %s", (state) => {
    const promises = ["web1", "web2"].map((name) => guestPromise(name, { state, action: fix }));
    expect(fleetFindings(promises, suspended)).toMatchObject([{ code: "FLEET_NOT_OWNED_STATE", severity: "warning" }]);
    expect(fleetFindings(promises, down)).toEqual([]);
  });

  it.each(["suspended", "down", "delete"] as const)(
    "ignores guests promised %s, whose state is the same on every host",
    (state) => {
      expect(fleetFindings([guestPromise("web1", { state, action: fix })], suspended)).toEqual([]);
    },
  );

  it("reports a dependency on a guest that is not promised to run, but not on a network or a running guest", () => {
    const lan = { ...guestPromise("lan", { handle: "net" }), kind: "network", type: "kvm_net" } as const;
    const db = guestPromise("db", { handle: "db_up", state: "down" });
    const web = guestPromise("web", { handle: "web", dependsOn: ["net", "db_up"] });
    const found = fleetFindings([lan, db, web, guestPromise("mail", { dependsOn: ["net", "web"] })], down);
    expect(found).toMatchObject([{ severity: "warning", code: "FLEET_DEPENDS_ON" }]);
    expect(found[0]?.message).toMatch(/^web depends on db, which is promised down/);
  });

  it("reports one guest name promised on two hypervisors", () => {
    const [found, ...more] = fleetFindings([guestPromise("a"), guestPromise("a", { type: "xen" })], down);
    expect(more).toEqual([]);
    expect(found).toMatchObject({ severity: "warning", code: "FLEET_NAME_TWICE" });
    expect(fleetFindings([guestPromise("a"), guestPromise("a")], down)).toEqual([]);
  });

  it("reports the first host class beyond the number that hosts advertise", () => {
    const guests = Array.from({ length: 1_025 }, (_, index) => guestPromise(`g${index}`, { hostClass: `c${index}` }));
    expect(fleetFindings(guests.slice(1), down)).toEqual([]);
    const found = fleetFindings(guests, down);
    expect(found).toMatchObject([{ code: "FLEET_CLASSES_MANY", position: guests[1_024]?.position }]);
  });

  it("lists the code of every finding in fleetFindingCodes", () => {
    const promises = [
      ...Array.from({ length: 1_025 }, (_, index) => guestPromise(`g${index}`, { hostClass: `c${index}` })),
      guestPromise("web1", { action: fix, classes: { promise_kept: ["x"] }, handle: "w", state: "down" }),
      guestPromise("web2", { action: fix, dependsOn: ["w"] }),
      guestPromise("web2", { action: fix, type: "xen" }),
    ];
    const codes = fleetFindings(promises, suspended).map(({ code }) => code);
    expect(new Set(codes)).toEqual(fleetFindingCodes);
  });
});
