import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { builtGuest } from "../daemon/daemon-guests.ts";
import type { GuestLine } from "../dead-man/fleet-policy.ts";
import { PassGround } from "./pass-ground.ts";

const disk = "/var/lib/libvirt/images/web1.qcow2";
const resources = { env_cpus: "1", env_memory: "65536", env_disk: "16" };
const web1 = (state: string) => builtGuest("web1", { state, resources });
const spec = { env_spec: "<network><name>lan</name><bridge name='virbr7'/></network>" };
const lan = (state: string): GuestLine => ({ name: "lan", type: "kvm_net", state, resources: spec });

let ground: PassGround;
beforeEach(() => {
  ground = new PassGround();
});
afterEach(() => ground.close());

describe("a guest that is promised to be deleted", () => {
  const domains = async () => (await ground.look()).domains.map(({ state, persistent }) => ({ state, persistent }));

  beforeEach(async () => {
    await ground.prepare("web1", web1("create"));
    await ground.perform({ kind: "start-domain", domain: "web1", paused: false, discardSave: false });
  });

  test("keeps its definition while it runs, whether this host owns it or not", async () => {
    for (const owned of [true, false]) {
      ground.owned = owned;
      await ground.run(web1("delete"));
      expect(await domains()).toEqual([{ state: "running", persistent: true }]);
    }
  });

  test("keeps its definition while off until its claim is released, and always keeps its disk", async () => {
    ground.owned = true;
    await ground.perform({ kind: "destroy-domain", domain: "web1" });
    await ground.run(web1("delete"));
    expect(await domains()).toEqual([{ state: "shutoff", persistent: true }]);
    ground.owned = false;
    await ground.run(web1("delete"));
    expect(await domains()).toEqual([]);
    expect(await ground.hypervisor.existingVolumes([disk])).toEqual(new Set([disk]));
  });
});

test("a promise does not wait for a guest that is promised on other hosts only", async () => {
  const [report] = await ground.run({ ...lan("create"), extra: { depends_on: '{ "db" }' } });
  expect(report?.outcome).toBe("repaired");
});

describe("a network", () => {
  const networks = async () => (await ground.look()).networks.map(({ name, active }) => ({ name, active }));
  const up = [{ name: "lan", active: true }];

  beforeEach(async () => {
    await ground.run(lan("create"));
    expect(await networks()).toEqual(up);
  });

  test("that is promised to be deleted is reported as pending while guests use it, and is deleted after the last has left", async () => {
    ground.hypervisor.interfaces = 2;
    const [report] = await ground.run(lan("delete"));
    expect(report).toMatchObject({ outcome: "kept", pending: [{ what: "deleted wanted, 2 interfaces on it now" }] });
    expect(await networks()).toEqual(up);
    ground.hypervisor.interfaces = 0;
    await ground.run(lan("delete"));
    expect(await networks()).toEqual([]);
  });

  test("that is promised to be down is stopped despite running guests, but waits for a guest that is stopping", async () => {
    await ground.prepare("web1", web1("create"));
    await ground.perform({ kind: "start-domain", domain: "web1", paused: false, discardSave: false });
    ground.hypervisor.interfaces = 1;
    ground.owned = true;
    await ground.run(web1("down"), lan("down"));
    expect(await networks()).toEqual(up);
    await ground.run(web1("create"), lan("down"));
    expect(await networks()).toEqual([{ name: "lan", active: false }]);
  });

  test("is never deleted while preparing a guest's start", async () => {
    await ground.prepare("web1", web1("create"), lan("delete"));
    expect(await networks()).toEqual(up);
  });
});
