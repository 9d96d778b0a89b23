import { expect, test } from "vitest";
import { SeededChoice } from "../chaos/seeded-choice.ts";
import { Model, storages } from "./oracle/model.ts";
import { stepKinds } from "./steps/all-steps.ts";
import { isRestore, Swarm, topicOf } from "./steps/swarm.ts";

const layout = { settings: "defaults", third: "witness", storage: "share" } as const;
const seeds = (count: number) => Array.from({ length: count }, (_, index) => index + 1);

/** Draws for a fleet in which a guest runs from the tenth step on, and has a backup once one was drawn. */
function draw(seed: number) {
  const model = Object.assign(new Model(layout), { hasBackups: true });
  const swarm = new Swarm(new SeededChoice(seed, 0), model);
  const kinds = Array.from({ length: 50 }, (_, index) => {
    const disks = new Map([["vda", { writes: new Set<number>(), files: [] }]]);
    if (index === 10) Object.assign(model.add("ant", { disks }), { host: "h1", isRunning: true });
    const { kind, values } = swarm.draw();
    const guest = model.guests.get(values.guest ?? "");
    if (guest && kind.line.startsWith("backup create")) {
      const stored = { name: "", folder: "", guestName: "ant", host: "h1", createdMs: 0 };
      model.backups.push({
        ...stored,
        guest,
        terms: guest.terms,
        disks: new Map(),
        firmware: undefined,
        isStopped: false,
      });
    }
    if (guest && isRestore(kind) && model.backups.length > 0) model.restores++;
    return kind;
  });
  return { topics: swarm.topics, kinds, restores: model.restores };
}

const sequences = seeds(20).map(draw);

test("a sequence draws only from its own few topics, the basic steps and the recoveries", () => {
  for (const { topics, kinds } of sequences) {
    expect(topics.length).toBeLessThan(new Set(stepKinds.map(topicOf)).size / 3);
    expect(kinds.filter((kind) => !kind.isRecovery && !["basic", ...topics].includes(topicOf(kind)))).toEqual([]);
  }
});

test("each topic is drawn for some sequence", () => {
  const drawn = storages.flatMap((storage) =>
    seeds(50).flatMap((seed) => new Swarm(new SeededChoice(seed, 0), new Model({ ...layout, storage })).topics),
  );
  const optional = stepKinds.filter((kind) => !kind.isRecovery && topicOf(kind) !== "basic");
  expect(new Set(drawn)).toEqual(new Set(optional.map(topicOf)));
});

test("half of all steps copy, switch or delete data, even though the first ones cannot", () => {
  const count = sequences.flatMap(({ kinds }) => kinds).filter(({ handlesData }) => handlesData).length;
  expect(count).toBeGreaterThan(470);
  expect(count).toBeLessThan(550);
});

test("1,000 steps have at least 60 restores of a guest that has a backup", () => {
  expect(sequences.reduce((sum, { restores }) => sum + restores, 0)).toBeGreaterThanOrEqual(60);
});
