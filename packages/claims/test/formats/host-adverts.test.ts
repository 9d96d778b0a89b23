import fc from "fast-check";
import { expect, test } from "vitest";
import { decodeHostAdvert, encodeHostAdvert } from "../../src/formats/host-adverts.ts";
import { count, host, name, optional, seeded } from "./arbitraries.ts";

const plain = { kind: "host", inc: 1, weight: 1, memoryFreeKib: 64, load: 2, hypervisor: true, leased: true } as const;
const setOf = (value: fc.Arbitrary<string>) => fc.array(value).map((values) => new Set(values));

test("a host's advert survives encoding, and an unknown tag changes none of its fields", () => {
  const tagged = fc.record({
    isCordoned: fc.boolean(),
    isDraining: fc.boolean(),
    shutdown: optional(fc.constantFrom("stopping", "done")),
    awaitsSlot: fc.boolean(),
    unclaimed: optional(name),
    machine: optional(name),
    agentRun: optional(count),
    answers: optional(setOf(name)),
    capacityKib: optional(count),
    pins: optional(count),
    wantsPins: fc.boolean(),
    judgesFailovers: fc.boolean(),
    policy: optional(name),
    prefers: setOf(name),
    matches: setOf(host),
  });
  fc.assert(
    fc.property(tagged, (fields) => {
      const advert = encodeHostAdvert({ ...plain, ...fields });
      expect(decodeHostAdvert({ ...advert, matches: ["~later=1", ...advert.matches] })).toEqual({
        ...plain,
        ...fields,
      });
      expect(advert.draining).toBe(fields.isCordoned || fields.isDraining);
    }),
    seeded,
  );
});

test.each([
  ["26da7e0", "any", { isDraining: true, capacityKib: undefined, policy: undefined, answers: undefined }],
  ["500fbbe", "~memory=8 ~policy= ~prefer=ssd any", { capacityKib: 8, policy: "", prefers: new Set(["ssd"]) }],
  ["e1c7737", "~cordoned ~memory=8 ~policy=1.2 any", { isCordoned: true, isDraining: false }],
  [
    "b746111",
    "~cordoned ~draining ~shutdown=done ~awaits-maintenance ~answers ~answer=x ~memory=8 ~policy=1.2 any",
    { isDraining: true, shutdown: "done", awaitsSlot: true, answers: new Set(["x"]), unclaimed: undefined },
  ],
])("reads the tags of %s, and writes the same ones", (_release, keys, fields) => {
  const advert = { ...plain, draining: true, matches: keys.split(" ") };
  expect(decodeHostAdvert(advert)).toMatchObject({ ...fields, matches: new Set(["any"]) });
  expect(encodeHostAdvert(decodeHostAdvert(advert))).toEqual(advert);
});
