import { join } from "node:path";
import { textOf } from "@berth/domain-xml";
import type { HypervisorOpener } from "@berth/drivers/driver-table";
import { EmbeddedHypervisor } from "@berth/drivers/embedded/embedded-hypervisor";
import { StateStore } from "@berth/drivers/embedded/index";
import { openVsphere } from "@berth/drivers/esx/vsphere-hypervisor";
import { VsphereSession } from "@berth/drivers/esx/vsphere-session";
import { readTarget } from "@berth/drivers/esx/vsphere-target";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type SimulatedVsphere, startVsphere } from "../../../../test/support/vsphere/start.ts";
import { DaemonFleet } from "../daemon/daemon-fleet.ts";
import { fleetPolicy, type GuestLine } from "../policy/fleet-policy.ts";

/** Opens the real vSphere driver for `esx:` URIs, and the embedded hypervisor for the hosts' own guests. */
const open: HypervisorOpener = async (uri, { stateDir }) =>
  uri.startsWith("esx:")
    ? openVsphere(uri)
    : new EmbeddedHypervisor({ store: new StateStore(join(stateDir, "embedded.json")) });

describe("a fleet that manages vSphere guests", () => {
  const promises = (state: string): readonly GuestLine[] => [
    { name: "web1", type: "esx", state, resources: { env_cpus: "1", env_memory: "65536" } },
    {
      name: "lab",
      type: "esx_net",
      state: "create",
      resources: { env_spec: "<network><name>lab</name><portgroup name='lab'/></network>" },
    },
  ];
  let vsphere: SimulatedVsphere;
  let session: VsphereSession;
  let fleet: DaemonFleet;
  beforeAll(async () => {
    vsphere = await startVsphere();
    session = await VsphereSession.open(readTarget(vsphere.uri));
    const config = () => ({ embedded: false, uris: { esx: vsphere.uri } });
    const start = () => ({ openHypervisor: open });
    fleet = await DaemonFleet.start({ witnesses: ["h3"], guests: [...promises("create")], config, start });
  });
  afterAll(async () => {
    await fleet?.[Symbol.asyncDispose]();
    await session?.close();
    await vsphere?.stop();
  });

  const runs = async () => {
    const paths = ["name", "runtime.powerState", "summary.runtime.bootTime"];
    const found = await session.retrieveAll("VirtualMachine", paths);
    return found.flatMap(({ properties }) => {
      const [name, state, boot] = paths.map((path) => properties.get(path)).map((value) => value && textOf(value));
      return name === "web1" ? [`${state} ${boot}`] : [];
    });
  };
  const managers = () =>
    fleet.hosts.flatMap(({ host, agent }) => {
      const view = agent?.snapshot().claims.guests.find(({ guest }) => guest === "web1");
      return view?.owned === true && view.phase === "running" ? [host] : [];
    });

  test("one host creates the guest, and another takes over its management after a failure and applies later policy", async () => {
    await expect.poll(runs, { timeout: 60_000 }).toEqual([expect.stringMatching(/^poweredOn/)]);
    const [firstRun] = await runs();
    await fleet.until(() => managers().length, 1);
    const [first = ""] = managers();
    const second = first === "h1" ? "h2" : "h1";
    await fleet.until(
      () => fleet.snapshot(second).claims.guests.find(({ guest }) => guest === "web1")?.claim?.owner,
      first,
    );
    await fleet.cutPower(first);
    await fleet.until(managers, [second], 60_000);
    fleet.writePolicy(fleetPolicy(promises("suspended")));
    await expect.poll(runs, { timeout: 60_000 }).toEqual([expect.stringMatching(/^suspended/)]);
    expect(firstRun).toMatch(/^poweredOn 2/);
    fleet.writePolicy(fleetPolicy(promises("delete")));
    await expect.poll(runs, { timeout: 60_000 }).toEqual([]);
  });
});
