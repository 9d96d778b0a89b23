import { entryFor, entryKey, networkEntries, selects } from "@berth/domain-xml";
import type { NetworkStep } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { Connection, Network } from "node-libvirt";
import { isDaemonError, isLibvirtCode } from "./libvirt-failure.ts";
import { rootOf } from "./migration/running-disks.ts";

type UpdateStep = Extract<NetworkStep, { kind: "update-network" }>;

export async function performNetworkStep(connection: Connection, step: NetworkStep): Promise<void> {
  const { networks } = connection;
  if (step.kind === "define-network") return void (await networks.define(step.xml));
  const network = await findNetwork(connection, step.network);
  if (network === undefined) {
    // Both steps may have taken effect already: a transient network disappears when it stops.
    if (step.kind === "undefine-network" || step.kind === "stop-network") return;
    throw new AgentError("NOT_FOUND", `Network not found: no network with matching name '${step.network}'`);
  }
  switch (step.kind) {
    case "start-network":
      return unlessAlready(connection, network, true, () => networks.create(network));
    case "stop-network":
      return unlessAlready(connection, network, false, () => networks.destroy(network));
    case "update-network":
      return update(connection, network, step);
    case "undefine-network":
      // A transient network has no definition; it disappears when it stops.
      if (await networks.isPersistent(network)) await networks.undefine(network);
      return;
    case "set-network-autostart":
      return setAutostart(connection, network, step.autostart);
  }
}

const updateCommands = { attach: "add-last", detach: "delete", update: "modify" } as const;

/** A refusal is no failure if its result already holds, as when a guest's start has made the same change. */
async function update({ networks }: Connection, network: Network, step: UpdateStep): Promise<void> {
  const { how, section, parentIndex = -1, xml } = step;
  try {
    await networks.update(network, updateCommands[how], section, parentIndex, xml, { live: true });
  } catch (error) {
    if (!isLibvirtCode(error, "VIR_ERR_OPERATION_INVALID")) throw error;
    const active = rootOf(await networks.xml(network));
    const entry = entryFor(active, section, rootOf(xml), step.parentIndex);
    const holds =
      how === "detach"
        ? !networkEntries(active).some((other) => selects(entry, other))
        : networkEntries(active).some((other) => entryKey(other) === entryKey(entry));
    if (!holds) throw error;
  }
}

/** Checks for a transient network first, because the test driver would accept the call and ignore it. */
async function setAutostart({ networks }: Connection, network: Network, autostart: boolean): Promise<void> {
  if (!(await networks.isPersistent(network))) {
    throw new AgentError("OPERATION_INVALID", `cannot set autostart for transient network '${network.name}'`);
  }
  await networks.setAutostart(network, autostart);
}

async function unlessAlready(
  connection: Connection,
  network: Network,
  active: boolean,
  action: () => Promise<void>,
): Promise<void> {
  try {
    await action();
  } catch (error) {
    // Drivers use different error codes, so the state decides. A transient network disappears when it stops.
    if (!isDaemonError(error)) throw error;
    const found = await findNetwork(connection, network.name);
    const isActive = found !== undefined && (await connection.networks.isActive(found));
    if (isActive !== active) throw error;
  }
}

async function findNetwork({ networks }: Connection, name: string): Promise<Network | undefined> {
  try {
    return await networks.lookupByName(name);
  } catch (error) {
    if (isLibvirtCode(error, "VIR_ERR_NO_NETWORK")) return undefined;
    throw error;
  }
}
