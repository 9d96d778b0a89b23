import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { builtGuest } from "../daemon/daemon-guests.ts";
import type { GuestLine } from "../policy/fleet-policy.ts";
import { PassFixture } from "./pass-fixture.ts";

const disk = "/var/lib/libvirt/images/web1.qcow2";
const resources = { env_cpus: "1", env_memory: "65536", env_disk: "16" };
const web1 = (state: string) => builtGuest("web1", { state, resources });
const spec = { env_spec: "<network><name>lan</name><bridge name='virbr7'/></network>" };
const lan = (state: string): GuestLine => ({ name: "lan", type: "kvm_net", state, resources: spec });

let fixture: PassFixture;
beforeEach(() => {
  fixture = new PassFixture();
});
afterEach(() => fixture.close());

describe("a guest that is promised to be deleted", () => {
  const domains = async () => (await fixture.observe()).domains.map(({ state, persistent }) => ({ state, persistent }));

  beforeEach(async () => {
    await fixture.prepare("web1", web1("create"));
    await fixture.perform({ kind: "start-domain", domain: "web1", paused: false, discardSave: false });
  });

  test("keeps its definition while it runs, whether this host owns it or not", async () => {
    for (const owned of [true, false]) {
      fixture.owned = owned;
      await fixture.run(web1("delete"));
      expect(await domains()).toEqual([{ state: "running", persistent: true }]);
    }
  });

  test("keeps its definition while off until its claim is released, and always keeps its disk", async () => {
    fixture.owned = true;
    await fixture.perform({ kind: "destroy-domain", domain: "web1" });
    await fixture.run(web1("delete"));
    expect(await domains()).toEqual([{ state: "shutoff", persistent: true }]);
    fixture.owned = false;
    await fixture.run(web1("delete"));
    expect(await domains()).toEqual([]);
    expect(await fixture.hypervisor.existingVolumes([disk])).toEqual(new Set([disk]));
  });
});

test("a promise does not wait for a guest that is promised on other hosts only", async () => {
  const [report] = await fixture.run({ ...lan("create"), extra: { depends_on: '{ "db" }' } });
  expect(report?.outcome).toBe("repaired");
});

describe("a network", () => {
  const networks = async () => (await fixture.observe()).networks.map(({ name, active }) => ({ name, active }));
  const up = [{ name: "lan", active: true }];

  beforeEach(async () => {
    await fixture.run(lan("create"));
    expect(await networks()).toEqual(up);
  });

  test("that is promised to be deleted is reported as pending while guests use it, and is deleted after the last has left", async () => {
    fixture.hypervisor.interfaces = 2;
    const [report] = await fixture.run(lan("delete"));
    expect(report).toMatchObject({ outcome: "kept", pending: [{ what: "deleted wanted, 2 interfaces on it now" }] });
    expect(await networks()).toEqual(up);
    fixture.hypervisor.interfaces = 0;
    await fixture.run(lan("delete"));
    expect(await networks()).toEqual([]);
  });

  test("that is promised to be down is stopped despite running guests, but waits for a guest that is stopping", async () => {
    await fixture.prepare("web1", web1("create"));
    await fixture.perform({ kind: "start-domain", domain: "web1", paused: false, discardSave: false });
    fixture.hypervisor.interfaces = 1;
    fixture.owned = true;
    await fixture.run(web1("down"), lan("down"));
    expect(await networks()).toEqual(up);
    await fixture.run(web1("create"), lan("down"));
    expect(await networks()).toEqual([{ name: "lan", active: false }]);
  });

  test("is never deleted while preparing a guest's start", async () => {
    await fixture.prepare("web1", web1("create"), lan("delete"));
    expect(await networks()).toEqual(up);
  });
});

test("a guest of another host is planned as soon as it appears here, although its promise is unchanged", async () => {
  const line = { name: "web1", type: "test", state: "running", resources: { env_memory: "65536" } };
  const here = "unchanged, because its claim is not known yet";
  expect(await fixture.run(line)).toMatchObject([{ name: "web1", outcome: "kept", here, steps: [] }]);
  await fixture.prepare("web1", line);
  await fixture.perform({ kind: "set-domain-autostart", domain: "web1", autostart: true });
  expect(await fixture.run(line)).toMatchObject([
    { outcome: "repaired", here, steps: [{ step: { kind: "set-domain-autostart", autostart: false } }] },
  ]);
});
