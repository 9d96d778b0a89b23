import { expect, test } from "vitest";
import { StateRecorder } from "../../src/records/state-recorder.ts";

test("a failure to record a guest is reported once, and forgotten when the guest has left", async () => {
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
