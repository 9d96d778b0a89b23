import { expect, test } from "vitest";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const names = Array.from({ length: 6 }, (_, index) => `g${index}`);

/** h1 owns all guests, which it has started itself or found running. */
function owning(how: "started" | "adopted") {
  const fleet = new SmallFleet({ hosts: ["h1"], witnesses: ["w1"], voters: ["w1"] });
  fleet.advance(3_000);
  if (how === "adopted") for (const guest of names) fleet.place("h1", guest, "running", 5);
  else fleet.machine("h1").hanging.add("start-paused");
  fleet.advance(2_000);
  fleet.setPolicy(names.map((guest) => promised(guest)));
  fleet.advanceUntil(() => fleet.view("h1")?.guests.every(({ owned }) => owned) === true, 20_000);
  fleet.advance(100);
  fleet.messages = [];
  const record = (guest: string, serial = 1) =>
    fleet.deliver("h1", { kind: "recorded", guest, version: { epoch: 1, serial, host: "h1" } });
  const ballots = () =>
    fleet.messages.flatMap(({ message }) =>
      message.kind === "prepare" ? [message.guests.filter((name) => names.includes(name))] : [],
    );
  return { fleet, record, ballots };
}

test("records that arrive during a ballot share the next one", () => {
  const { fleet, record, ballots } = owning("started");
  for (const guest of names) record(guest);
  fleet.advance(50);
  expect(ballots()).toEqual([["g0"], names.slice(1)]);
});

test("a ballot whose messages are lost delays the next one by a tenth of a second at most", () => {
  const { fleet, record, ballots } = owning("started");
  fleet.drop = (_from, _to, message) => message.kind === "prepare" && message.guests.includes("g0");
  record("g0");
  record("g1");
  fleet.advance(101);
  expect(ballots()).toEqual([["g0"], ["g1"]]);
});

test("an operator's stop does not wait for the ballot in progress", () => {
  const { fleet, record, ballots } = owning("started");
  record("g0");
  fleet.deliver("h1", { kind: "operator", command: { kind: "stop", guest: "g1", by: "ann", stamp: 1 } });
  expect(ballots()).toEqual([["g0"], ["g1"]]);
});

test("the first records of adopted guests share a ballot, which begins with the last of them", () => {
  const { fleet, record, ballots } = owning("adopted");
  for (const guest of names) {
    fleet.advance(200);
    record(guest);
  }
  expect(ballots().map((guests) => guests.toSorted())).toEqual([names]);
});

test("an adopted guest whose record never comes delays the others by two seconds at most", () => {
  const { fleet, record, ballots } = owning("adopted");
  record("g0");
  fleet.advance(1_500);
  record("g1");
  fleet.advance(501);
  expect(ballots()).toEqual([["g0", "g1"]]);
});

test("a later change of an adopted guest does not wait for the first records of the others", () => {
  const { record, ballots } = owning("adopted");
  record("g0");
  record("g0", 2);
  expect(ballots()).toEqual([["g0"]]);
});
