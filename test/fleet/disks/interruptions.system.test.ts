/** A sample of the suite `interruptions`. */
import { expect, test } from "vitest";
import { commands } from "../jobs/commands.ts";
import { failuresOf, interrupt, withGuests } from "../jobs/matrix.ts";
import { rehearse } from "../jobs/rehearse.ts";
import { Site } from "../jobs/site.ts";

test("a clone and a snapshot end complete or undone after a power cut", { timeout: 400_000 }, async () => {
  const sample = commands.filter(({ name }) => ["clone-running", "snapshot-create-external"].includes(name));
  const subjects = withGuests(
    ["never", "before", "after"].flatMap((moment) => sample.map((command) => ({ command, moment }))),
  );
  await using site = await Site.start(subjects, { profile: "lan" });
  const rehearsals = await rehearse(site, subjects.slice(0, sample.length));
  const cases = rehearsals.flatMap((rehearsal) => {
    if (rehearsal instanceof Error) throw rehearsal;
    return subjects.flatMap(({ guest, command, moment }) => {
      const point = rehearsal.points.find((each) => each.moment === moment);
      return point && command === rehearsal.command ? { ...rehearsal, guest, point } : [];
    });
  });
  const results = await interrupt(site, cases, "host");
  expect(failuresOf(results)).toEqual([]);
  expect(new Set(results.map(({ outcome }) => outcome))).toEqual(new Set(["done", "undone"]));
});
