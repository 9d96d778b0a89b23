import { expect, it } from "vitest";
import { testDirectory } from "../../../../../test/support/test-directory.ts";
import { AppliedDefinitions } from "../../../src/guests/definitions/applied-definitions.ts";

const record = { stated: "policy", applied: "libvirt", inSync: true } as const;

function twoProcesses(): [AppliedDefinitions, AppliedDefinitions] {
  const stateDir = testDirectory();
  return [new AppliedDefinitions({ stateDir }), new AppliedDefinitions({ stateDir })];
}

it("treats a prefetched record as unchanged only if both definitions match exactly", () => {
  const [writer, reader] = twoProcesses();
  writer.put("u", record);
  expect(reader.readAhead("u", "policy")).toBe(true);
  expect(reader.unchanged("u", "policy", "edited by hand")).toBeUndefined();
  expect(reader.unchanged("u", "policy", "libvirt")).toEqual(record);
  expect(reader.readAhead("u", "policy")).toBe(false);
  expect(reader.unchanged("u", "policy", "edited by hand")).toBeUndefined();
  expect(reader.unchanged("u", "new policy", "libvirt")).toBeUndefined();
});

it("does not treat a record as unchanged while a change is pending for the next start", () => {
  const [writer, reader] = twoProcesses();
  writer.put("u", { ...record, running: { run: 1, definition: "earlier", tried: {} } });
  expect(reader.unchanged("u", "policy", "libvirt")).toBeUndefined();
  expect(reader.isInForce("u", "policy", "libvirt")).toBe(true);
});
