import type { ObservedDomain } from "@berth/model";
import { expect, test } from "vitest";
import { guestObservations } from "../../src/guests/guest-observations.ts";

const domain = (differences: Partial<ObservedDomain>): ObservedDomain => ({
  name: "web1",
  uuid: "u",
  state: "running",
  persistent: true,
  autostart: false,
  managedSave: false,
  vcpus: { current: 1, maximum: 1 },
  memoryKib: { current: 1024, maximum: 1024 },
  ...differences,
});
const seen = (differences: Partial<ObservedDomain>) =>
  guestObservations([domain(differences)], () => ({ startedAtMs: 1 })).map(({ state }) => state);

test("a crashed guest counts as off once its process is gone, but as paused while libvirt preserves it (on_crash=preserve)", () => {
  expect(seen({ state: "crashed", run: 7 })).toEqual(["paused"]);
  expect(seen({ state: "crashed" })).toEqual([]);
});

test("a guest that is shutting down or in an unknown state counts as running", () => {
  const unknown = domain({ state: "unknown", unknownReason: "no answer.", cause: "crashed" });
  const [observation] = guestObservations([unknown], () => ({ startedAtMs: 1 }));
  expect(observation).toMatchObject({ state: "running", unknownReason: "no answer" });
  expect(observation).not.toHaveProperty("cause");
  expect(guestObservations([domain({ state: "shutting-down", run: 7 })], () => ({ startedAtMs: 1 }))).toMatchObject([
    { state: "running", isShuttingDown: true },
  ]);
});

test("reports why a guest is paused or off, and lists a stopped guest only if it has such a cause", () => {
  const causes = (differences: Partial<ObservedDomain>) =>
    guestObservations([domain(differences)], () => ({ startedAtMs: 1 })).map(({ state, cause }) => ({ state, cause }));
  expect(causes({ state: "paused", cause: "io-error", run: 7 })).toEqual([{ state: "paused", cause: "io-error" }]);
  expect(causes({ state: "shutoff", cause: "saved" })).toEqual([{ state: "off", cause: "saved" }]);
  expect(causes({ state: "shutoff" })).toEqual([]);
});
