/** A guest that a KVM internal error has halted, on real libvirtds. Part of `npm run placement`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { openFixture } from "../../../packages/agent/test/guests/definitions/definition-fixture.ts";
import { fleetPolicy as hostPolicy } from "../../../packages/agent/test/policy/fleet-policy.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import { launcher } from "../../support/fleet/fleet-host.ts";
import { fleetPolicy } from "../../support/fleet/fleet-policy.ts";
import { tinyGuestXml } from "../../support/tiny-guest.ts";
import { halt, haltable } from "./halting.ts";

const waitOptions = { timeout: 60_000, interval: 500 };

it("a convergence run restarts a halted guest, but only resumes a paused one that libvirt reports identically", async () => {
  const { libvirtd, berth, directory: folder, close } = await openFixture();
  onTestFinished(close);
  const [spec, policy] = [join(folder, "app.xml"), join(folder, "policy.cf")];
  writeFileSync(spec, tinyGuestXml({ name: "app", extra: haltable(folder) }));
  writeFileSync(policy, hostPolicy([{ name: "app", type: "kvm", state: "running", resources: { env_spec: spec } }]));
  const pass = async () =>
    (await berth.converge({ files: [policy], ignoreLocks: true })).promises[0]?.steps.map(({ step }) => step.kind);
  const state = () => libvirtd.virsh("domstate", "app", "--reason");
  await pass();

  await libvirtd.virsh("qemu-monitor-command", "app", "--hmp", "stop");
  await expect.poll(state, waitOptions).toBe("paused (unknown)");
  expect(await pass()).toEqual(["resume-domain"]);

  await halt(libvirtd, "app");
  await expect.poll(state, waitOptions).toBe("paused (unknown)");
  await expect(libvirtd.virsh("resume", "app")).rejects.toThrow("Resetting the Virtual Machine is required");
  expect(await pass()).toEqual(["destroy-domain", "start-domain"]);
  expect(await state()).toBe("running (booted)");
});

it("a fleet leaves a halted guest alone during a hold, then restarts it and reports why", {
  timeout: 200_000,
}, async () => {
  const guests = [{ name: "app", host: "h1" }];
  const fleet = await Fleet.start({ guests, profile: "lan", berth: false });
  onTestFinished(() => fleet.stop());
  const policy = fleetPolicy(guests, [], fleet.storage).replace("</domain>", `${haltable(fleet.storage)}</domain>`);
  for (const host of fleet.hosts) host.writePolicy(policy);
  await fleet.startBerth();
  await fleet.calm(fleet.guests);
  const { libvirtd } = fleet.host("h1");
  const berth = async (line: string) => (await libvirtd.run(launcher, ...line.split(" "))).stdout;
  const run = await libvirtd.virsh("domid", "app");

  await berth("hold guest/app --for 1h");
  await halt(libvirtd, "app");
  await expect.poll(() => berth("explain guest/app"), waitOptions).toContain("halted by a KVM error");
  expect(await libvirtd.virsh("domid", "app")).toBe(run);

  await berth("hold guest/app --end");
  await expect.poll(() => berth("events app"), waitOptions).toContain("app was halted by a KVM error");
  await fleet.calm(fleet.guests);
  expect(await libvirtd.virsh("domid", "app")).not.toBe(run);
});
