import type { ObservedDomain } from "@berth/model";
import { describe, expect, test } from "vitest";
import { fakeHost } from "../../../test/support/fake-disk-host.ts";
import { guestPromise } from "../../../test/support/guest-promise.ts";
import { DiskIndex } from "../src/disk-index.ts";
import { type StartResourcesContext, startResources } from "../src/start-resources.ts";

const domain = (name: string, persistent: boolean): ObservedDomain => ({
  name,
  uuid: "6ba7b810-9dad-41d1-80b4-00c04fd430c8",
  state: "shutoff",
  persistent,
  autostart: false,
  managedSave: false,
  vcpus: { current: 1, maximum: 1 },
  memoryKib: { current: 1024, maximum: 2048 },
});
const context = (differences: Partial<StartResourcesContext> = {}): StartResourcesContext => ({
  hypervisorUp: true,
  isPolled: true,
  domains: new Map(),
  recordOf: () => undefined,
  identitySeed: "",
  managedUuid: () => "",
  disks: fakeHost(),
  index: new DiskIndex(),
  ...differences,
});
const predefined = () => guestPromise("db1", { state: "running" });

describe("startResources", () => {
  test("a guest without a definition in policy is definable only with a local or replicated definition", () => {
    expect(startResources(predefined(), context()).definable).toBe(false);
    expect(startResources(predefined(), context({ domains: new Map([["db1", domain("db1", true)]]) }))).toEqual({
      reachable: true,
      definable: true,
      uuid: "6ba7b810-9dad-41d1-80b4-00c04fd430c8",
      memoryKib: 2048,
      disks: [],
    });
    const xml = "<domain><memory unit='MiB'>4</memory></domain>";
    expect(startResources(predefined(), context({ recordOf: () => ({ disks: [], uuid: "u", xml }) }))).toEqual({
      recordedXml: expect.stringContaining("<domain"),
      reachable: true,
      definable: true,
      uuid: "u",
      memoryKib: 4096,
      disks: [],
    });
  });

  test("while the hypervisor is down, an active guest counts as reachable and a stopped one does not", () => {
    const away = (state: ObservedDomain["state"]) =>
      context({ hypervisorUp: false, domains: new Map([["db1", { ...domain("db1", true), state }]]) });
    expect(startResources(predefined(), away("running")).reachable).toBe(true);
    expect(startResources(predefined(), away("paused")).reachable).toBe(true);
    expect(startResources(predefined(), away("shutoff")).reachable).toBe(false);
    expect(startResources(predefined(), context({ hypervisorUp: false, isPolled: false })).reachable).toBe(true);
  });

  test("a guest counts as definable before the first observation, so that its owner does not release it", () => {
    expect(startResources(predefined(), context({ isPolled: false })).definable).toBe(true);
  });

  test("a transient domain does not count as a definition", () => {
    const transient = new Map([["db1", domain("db1", false)]]);
    expect(startResources(predefined(), context({ domains: transient })).definable).toBe(false);
  });

  test("a guest that policy fully describes is always definable, with a stable UUID", () => {
    const built = () => guestPromise("web1", { resources: { memoryKib: 512 } });
    const resources = startResources(built(), context());
    expect(resources).toMatchObject({ definable: true, memoryKib: 512 });
    expect(startResources(built(), context({ isPolled: false })).uuid).toBe(resources.uuid);
  });
});

test("exclusive disks get the same identities from policy and from a replicated definition, and shareable disks get none", () => {
  const xml = `<domain><devices>
    <disk type='network'><source protocol='rbd' name='vm/db1'/></disk>
    <disk type='network'><source protocol='rbd' name='vm/common'/><shareable/></disk></devices></domain>`;
  const spec = { xml, position: { file: "p.cf", line: 1, column: 1 } };
  const stated = startResources(guestPromise("db1", { resources: { spec } }), context()).disks;
  expect(stated).toHaveLength(1);
  expect(startResources(predefined(), context({ recordOf: () => ({ disks: [], uuid: "u", xml }) })).disks).toEqual(
    stated,
  );
});

test("a pool volume gets its identity as soon as its pool is known", () => {
  const promiseWith = (disk: string) => {
    const spec = { xml: `<domain><devices><disk ${disk}</disk></devices></domain>`, position: predefined().position };
    return guestPromise("db1", { resources: { spec } });
  };
  const byVolume = promiseWith("type='volume'><source pool='tank' volume='a'/>");
  const byPath = startResources(promiseWith("type='file'><source file='/srv/a'/>"), context()).disks;
  const index = new DiskIndex();
  expect([startResources(byVolume, context({ index })).disks, byPath]).toEqual([[], [expect.any(String)]]);
  const disks = { ...fakeHost(), resolveVolume: () => ({ type: "file", place: "/srv/a", servers: [] }) };
  expect(startResources(byVolume, context({ disks, index })).disks).toEqual(byPath);
});
