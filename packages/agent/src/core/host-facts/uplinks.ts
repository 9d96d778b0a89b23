/** Finds dead uplinks of bridges and macvtap devices in sysfs. An unreadable device does not count as dead. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { readUtf8 } from "@berth/runtime/state/read-file";

const deadStates = ["down", "lowerlayerdown", "notpresent"];
/** libvirt's and Xen's names for guests' ports. */
const guestPort = /^(?:vnet|vif)\d/;

export class Uplinks {
  readonly #root: string;
  /** The uplinks that each bridge last had, remembered because a removed NIC leaves no trace in sysfs. */
  readonly #former = new Map<string, { readonly index: string; readonly ports: readonly string[] }>();

  constructor(root = "/sys/class/net") {
    this.#root = root;
  }

  /** Returns undefined if any uplink may still work, or for a bridge that never had one. */
  problem(device: string): string | undefined {
    const faults = this.#faults(device);
    if (faults.length === 0) return undefined;
    return `${this.#has(device, "brif") ? "bridge" : "device"} ${device} has no uplink: ${faults.join(", ")}`;
  }

  /** Whether the device is a bridge that connects only guests, and never had an uplink. */
  isIsolated(device: string): boolean {
    const isGuestsOnly = this.#has(device, "brif") && this.ports(device).every((port) => !this.#isUplink(port));
    return isGuestsOnly && this.problem(device) === undefined;
  }

  ports(bridge: string): readonly string[] {
    try {
      return readdirSync(join(this.#root, bridge, "brif"));
    } catch {
      return [];
    }
  }

  #isUplink(port: string): boolean {
    return !guestPort.test(port) && !this.#has(port, "tun_flags") && this.#has(port, "ifindex");
  }

  /** Empty unless the device is certainly dead. The recursion ends: the kernel allows no cycle of lower devices. */
  #faults(device: string): readonly string[] {
    try {
      if (this.#has(device, "brif")) return this.#bridgeFaults(device);
      const lowers = readdirSync(join(this.#root, device)).flatMap((name) => /^lower_(.+)/.exec(name)?.[1] ?? []);
      const below = this.#ifAllDead(lowers);
      if (below.length > 0) return below.map((fault) => `${fault} (under ${device})`);
      return deadStates.includes(this.#read(device, "operstate")) ? [`${device} is down`] : [];
    } catch {
      return [];
    }
  }

  /** The bridge's own state is useless, because any guest keeps it up. */
  #bridgeFaults(bridge: string): readonly string[] {
    const index = this.#read(bridge, "ifindex");
    const ports = readdirSync(join(this.#root, bridge, "brif")).filter((port) => this.#isUplink(port));
    if (ports.length > 0) {
      // Do not remember veth ports, which come and go with containers.
      this.#former.set(bridge, { index, ports: ports.filter((port) => !port.startsWith("veth")) });
      return this.#ifAllDead(ports);
    }
    const former = this.#former.get(bridge);
    return former?.index === index ? former.ports.map((port) => `${port} was removed from ${bridge}`) : [];
  }

  #ifAllDead(devices: readonly string[]): readonly string[] {
    const faults = devices.map((device) => this.#faults(device));
    return faults.every(({ length }) => length > 0) ? faults.flat() : [];
  }

  #has(device: string, name: string): boolean {
    return existsSync(join(this.#root, device, name));
  }

  #read(device: string, name: string): string {
    return readUtf8(join(this.#root, device, name), "state").trim();
  }
}
