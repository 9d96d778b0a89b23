import { join } from "node:path";
import type { HypervisorOpener } from "@berth/drivers/driver-table";
import { EmbeddedHypervisor } from "@berth/drivers/embedded/embedded-hypervisor";
import { StateStore } from "@berth/drivers/embedded/index";
import { AgentError } from "@berth/runtime/agent-error";
import { expect, test } from "vitest";
import { statusItem } from "../../src/status/views/status-item.ts";
import { fleetPolicy } from "../policy/fleet-policy.ts";
import { DaemonFleet } from "./daemon-fleet.ts";
import { builtGuest } from "./daemon-guests.ts";

const withoutNetworks: HypervisorOpener = async (_uri, { stateDir }) => {
  const hypervisor = new EmbeddedHypervisor({ store: new StateStore(join(stateDir, "embedded.json")) });
  const perform = hypervisor.perform.bind(hypervisor);
  hypervisor.perform = (step, ...rest) =>
    step.kind === "define-network"
      ? Promise.reject(new AgentError("OPERATION_FAILED", "the bridge name is taken"))
      : perform(step, ...rest);
  return hypervisor;
};

test("a promise that fails on one host shows in every host's status until it is withdrawn", async () => {
  const spec = "<network><name>lan</name></network>";
  const lan = { name: "lan", type: "kvm_net", state: "create", resources: { env_spec: spec } };
  const start = (host: string) => (host === "h2" ? { openHypervisor: withoutNetworks } : {});
  await using fleet = await DaemonFleet.start({ guests: [builtGuest("web1"), lan], start });
  const lines = (host: string) =>
    statusItem(fleet.snapshot(host), [])
      .findings.filter(({ code }) => code === "PROMISE_NOT_KEPT")
      .flatMap((finding) => finding.lines.filter((line) => line.startsWith("network/")));
  for (const host of ["h1", "h2", "h3"]) {
    await expect
      .poll(() => lines(host))
      .toEqual([expect.stringMatching(/^network\/lan: failed on h2 .*name is taken/)]);
  }
  fleet.writePolicy(fleetPolicy([builtGuest("web1")]));
  for (const host of ["h1", "h2", "h3"]) await expect.poll(() => lines(host)).toEqual([]);
});
