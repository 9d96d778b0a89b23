import { expect, test } from "vitest";
import { after, grantMs, type HostId, type OperatorCommand, profiles } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const profile = profiles.lan;
const confirm = (host: HostId): OperatorCommand => ({ kind: "confirm-dead", host, operator: "ann" });

/** h1 to h3 vote, and h5 has just lost its connections. */
function disconnected(): SmallFleet {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3", "h4", "h5"], guests: [promised("g")], profile });
  fleet.advance(15_000);
  fleet.machine("h5").isPartitioned = true;
  fleet.advance(1_250);
  return fleet;
}

/** Delivers the reports of the lease extenders for `times` extensions of h5's lease, each `ageMs` late. */
function extend(fleet: SmallFleet, voters: readonly HostId[], times: number, ageMs = 0): void {
  for (let n = 0; n < times; n += 1) {
    if (n > 0) fleet.advance(1.25 * profile.renewMs);
    const expires = after(fleet.now(), grantMs(profile) - ageMs);
    for (const voter of voters)
      fleet.deliver(voter, {
        kind: "leases-extended",
        reports: [{ kind: "grant", host: "h5", cfg: 1, inc: 1, expires }],
      });
  }
  fleet.advance(10);
}

function order(fleet: SmallFleet, on: HostId, command: OperatorCommand): void {
  fleet.deliver(on, { kind: "operator", command });
  fleet.advance(100);
}

const loggedBy = (fleet: SmallFleet, code: string): HostId[] =>
  [...fleet.machines.values()].filter(({ notes }) => notes.some((note) => note.code === code)).map(({ name }) => name);
const sent = (fleet: SmallFleet, kind: string) => fleet.messages.filter(({ message }) => message.kind === kind);

test("every host learns which voters extend a lease, and forgets it 2.5 renewal periods after the last time", () => {
  const fleet = disconnected();
  extend(fleet, ["h2", "h1"], 4);
  fleet.advance(2_400);
  for (const host of ["h1", "h3", "h4"])
    expect(fleet.view(host)?.extendedLeases).toEqual([{ host: "h5", by: ["h1", "h2"] }]);
  fleet.advance(200);
  for (const host of ["h1", "h3", "h4"]) expect(fleet.view(host)?.extendedLeases).toBeUndefined();
});

test("after a change of profile, which ends the extensions, a host counts as alive until its guests have stopped", () => {
  const fleet = disconnected();
  extend(fleet, ["h1", "h2"], 1);
  order(fleet, "h1", { kind: "change-profile", profile: profiles["lan-watchdog"] });
  expect(fleet.view("h4")?.config.number).toBe(2);
  fleet.advance(profile.fenceMs);
  order(fleet, "h4", confirm("h5"));
  expect(loggedBy(fleet, "CONFIRM_DEAD_REFUSED")).toEqual(["h4"]);
  fleet.advance(profile.stopMs);
  expect(fleet.view("h4")?.extendedLeases).toBeUndefined();
});

test("a voter does not announce a host whose renewals still arrive", () => {
  const fleet = disconnected();
  fleet.machine("h5").isPartitioned = false;
  fleet.advance(2_100);
  extend(fleet, ["h1"], 1);
  expect(sent(fleet, "extending")).toEqual([]);
});

test("an extension that a blocked voter learns of late is not recent", () => {
  const fleet = disconnected();
  extend(fleet, ["h1"], 1, 3_000);
  expect(fleet.view("h1")?.extendedLeases).toBeUndefined();
});

test.each(["h1", "h3", "h4"])("%s asks no voter to fence a host whose lease is being extended", (on) => {
  const fleet = disconnected();
  extend(fleet, ["h1", "h2"], 2);
  order(fleet, on, confirm("h5"));
  expect(loggedBy(fleet, "CONFIRM_DEAD_REFUSED")).toEqual([on]);
  expect(sent(fleet, "fence")).toEqual([]);
});

test("voters refuse a host that has missed their announcements, and it does not ask again", () => {
  const fleet = disconnected();
  fleet.drop = (_from, _to, { kind }) => kind === "extending";
  extend(fleet, ["h1", "h2", "h3"], 2);
  order(fleet, "h4", confirm("h5"));
  expect(loggedBy(fleet, "CONFIRM_DEAD_REFUSED")).toEqual(["h4"]);
  fleet.machine("h5").isPartitioned = false;
  fleet.advance(10_000);
  expect(loggedBy(fleet, "HOST_CONFIRMED_DEAD")).toEqual([]);
});

test("a host that dies while its lease is being extended can be confirmed dead before that lease ends", () => {
  const fleet = disconnected();
  extend(fleet, ["h1", "h2", "h3"], 2);
  fleet.powerOff("h5");
  fleet.advance(2_600);
  order(fleet, "h4", confirm("h5"));
  expect(loggedBy(fleet, "HOST_CONFIRMED_DEAD")).toEqual(["h1", "h2", "h3"]);
});

test("the quorum is not reset without a host whose lease is being extended", () => {
  const fleet = disconnected();
  extend(fleet, ["h1"], 1);
  const voters = fleet.config.voters.slice(0, 1);
  order(fleet, "h1", { kind: "reset-quorum", voters, deadHosts: ["h2", "h3", "h5"], operator: "ann", reason: "fire" });
  expect(loggedBy(fleet, "RESET_REFUSED")).toEqual(["h1"]);
  expect(fleet.view("h1")?.config.number).toBe(1);
});

test("a host that keeps its own lease only by extensions confirms no other host dead, until it renews again", () => {
  const fleet = disconnected();
  fleet.advance(1_000);
  const { bootId } = fleet.machine("h5");
  const deadline = after(fleet.now(), profile.fenceMs);
  fleet.deliver("h5", { kind: "leases-extended", reports: [{ kind: "own", bootId, inc: 1, deadline }] });
  expect(fleet.view("h5")?.extendedLeases).toEqual([{ host: "h5", by: [] }]);
  order(fleet, "h5", confirm("h4"));
  expect(loggedBy(fleet, "CONFIRM_DEAD_REFUSED")).toEqual(["h5"]);
  fleet.machine("h5").isPartitioned = false;
  fleet.advance(1_100);
  expect(fleet.view("h5")?.extendedLeases).toBeUndefined();
});
