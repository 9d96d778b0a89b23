import { stopDomain } from "./domain-steps.ts";
import { applyNetworkStep } from "./network-steps.ts";
import type { StateStore } from "./state-store.ts";

/** Stops every guest and network at once. Persistent definitions remain, as they would on disk. */
export function cutPower(store: StateStore): Promise<void> {
  return store.change((state) => {
    for (const domain of [...state.domains.values()].filter(({ active }) => active !== undefined)) {
      const stopped = stopDomain(domain);
      if (stopped === undefined) state.domains.delete(domain.name);
      else state.domains.set(domain.name, stopped);
    }
    for (const { activeXml, ...network } of [...state.networks.values()]) {
      if (activeXml === undefined) continue;
      if (network.inactiveXml === undefined) state.networks.delete(network.name);
      else state.networks.set(network.name, network);
    }
  });
}

/** Starts the autostart networks, as libvirtd does at boot. Guests that Berth manages never have autostart set. */
export function bootNetworks(store: StateStore): Promise<void> {
  return store.change((state) => {
    for (const network of [...state.networks.values()]) {
      if (!network.autostart || network.activeXml !== undefined || network.inactiveXml === undefined) continue;
      state.networks.set(network.name, { ...network, activeXml: network.inactiveXml });
    }
  });
}

export function addDefaultNetwork(store: StateStore): Promise<void> {
  const step = { network: "default", reason: "simulation", tag: "live" } as const;
  const xml = "<network><name>default</name><forward mode='nat'/><ip address='192.168.122.1' prefix='24'/></network>";
  return store.change((state) => {
    applyNetworkStep(state, { kind: "define-network", ...step, xml });
    applyNetworkStep(state, { kind: "set-network-autostart", ...step, autostart: true });
    applyNetworkStep(state, { kind: "start-network", ...step });
  });
}
