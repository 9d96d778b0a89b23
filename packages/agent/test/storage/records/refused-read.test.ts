import type { XmlResults } from "@berth/drivers/hypervisor";
import { expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../../../../../test/support/test-directory.ts";
import { StateRecordStore } from "../../../src/storage/records/state-record-store.ts";
import { StateRecorder } from "../../../src/storage/records/state-recorder.ts";
import { hostContext } from "../../core/host-context.ts";

/** Makes the recorder read the definition of a guest that has no record yet. */
function readWith(results: Omit<XmlResults, "texts">): Promise<void> {
  const config = { stateDir: testDirectory() };
  const recorder = new StateRecorder({
    ...hostContext("h1"),
    config,
    records: new StateRecordStore(config),
    metadata: { ports: {} },
    ownership: { guest: () => undefined, standing: () => ({ config: { number: 1 }, leaseRemainingMs: 1_000 }) },
    hypervisors: { of: async () => ({ domainXml: async () => ({ texts: new Map(), ...results }) }) },
  } as never);
  onTestFinished(() => recorder.stop());
  return recorder.amendReplicas("db1", async () => []);
}

test("a recording fails if the hypervisor refuses to read the definition", async () => {
  const refused = new Map([["db1", "access denied"]]);
  await expect(readWith({ refused })).rejects.toThrow("the definition of db1 cannot be read: access denied");
});

test.each([
  ["does not exist", { refused: new Map() }],
  [
    "was created with xl",
    { refused: new Map([["db1", "it was created with xl"]]), withoutDefinition: new Set(["db1"]) },
  ],
])("a recording succeeds for a domain that %s", async (_, results) => {
  await expect(readWith(results)).resolves.toBeUndefined();
});
