import { expect, test } from "vitest";
import { StateRecorder } from "../../../src/storage/records/state-recorder.ts";

test("logs a recording failure once, and again only after the guest has left and returned", async () => {
  const logged: unknown[] = [];
  let owned = true;
  const recorder = new StateRecorder({
    config: { stateDir: "/nonexistent" },
    home: { self: "h1" },
    policy: { promises: new Map([["web", {}]]), isManaged: () => false, needsDefinition: () => true },
    domains: { byName: new Map() },
    ownership: { owns: () => owned, guest: () => ({ owned }) },
    records: new Map(),
    hypervisors: { of: () => Promise.reject(new Error("libvirt is down")) },
    eventLog: { write: (note: unknown) => logged.push(note) },
  } as unknown as ConstructorParameters<typeof StateRecorder>[0]);
  await recorder.recordStart("web");
  await recorder.recordStart("web");
  expect(logged).toMatchObject([{ guest: "web", text: expect.stringContaining("libvirt is down") }]);
  owned = false;
  recorder.tick();
  owned = true;
  await recorder.recordStart("web");
  recorder.stop();
  expect(logged).toHaveLength(2);
});

test("a fenced owner does not record its guest under the epoch of its successor", async () => {
  const xml = "<domain><name>web</name><uuid>be570000-0000-4000-8000-000000000001</uuid></domain>";
  const recordedEpoch = async (owner: string) => {
    const published: { epoch: number }[] = [];
    const recorder = new StateRecorder({
      config: { stateDir: "/nonexistent" },
      home: { self: "h1" },
      policy: { promises: new Map([["web", {}]]), isManaged: () => false, needsDefinition: () => true },
      domains: { byName: new Map() },
      ownership: { owns: () => true, guest: () => ({ owned: true, claim: { owner, epoch: 7 } }) },
      records: { get: () => undefined, offer: async () => true },
      recordExchange: { publish: (record: { epoch: number }) => published.push(record) },
      hypervisors: {
        hasMemory: () => false,
        of: async () => ({ domainXml: async () => ({ texts: new Map([["web", xml]]) }) }),
      },
      protocol: { handle: () => {} },
      events: { emit: () => {} },
    } as unknown as ConstructorParameters<typeof StateRecorder>[0]);
    await recorder.recordStart("web");
    recorder.stop();
    return published[0]?.epoch;
  };
  expect(await recordedEpoch("h1")).toBe(7);
  expect(await recordedEpoch("h2")).toBeLessThan(7);
});
