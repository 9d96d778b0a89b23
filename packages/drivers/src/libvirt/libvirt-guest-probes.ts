/**
 * Timeout of a guest agent command. Each call gets its own connection and is never abandoned, for the reasons in
 * `guest-clocks.ts`.
 */
import { readUtf8 } from "@berth/runtime/state/read-file";
import type { Connection } from "node-libvirt";
import type { GuestProbes, GuestSignal, GuestWiring, PingResult } from "../guest-probes.ts";
import { isAgentSilent } from "./guest-agent.ts";
import { childAttribute, devicesOf, rootOf } from "./migration/running-disks.ts";
import { agentInterfaces, arpAddresses, usableAddresses } from "./reported-addresses.ts";

const commandSeconds = 5;
const noDeadline = { deadlineMs: Number.POSITIVE_INFINITY };

export class LibvirtGuestProbes implements GuestProbes {
  readonly #reads: Connection;
  readonly #open: () => Promise<Connection>;
  readonly #pings = new Map<string, Promise<PingResult>>();

  constructor(reads: Connection, open: () => Promise<Connection>) {
    this.#reads = reads;
    this.#open = open;
  }

  async wiring(name: string): Promise<GuestWiring> {
    const { domains } = this.#reads;
    const root = rootOf(await domains.xml(await domains.lookupByName(name)));
    const nics = devicesOf(root, "interface");
    // The kernel does not know the uplinks of an Open vSwitch bridge.
    const plugged = nics.filter(
      (nic) =>
        childAttribute(nic, "link", "state") !== "down" && childAttribute(nic, "virtualport", "type") !== "openvswitch",
    );
    const devices = plugged.flatMap(
      (nic) => childAttribute(nic, "source", nic.attributes.get("type") === "direct" ? "dev" : "bridge") ?? [],
    );
    return {
      macs: nics.flatMap((nic) => childAttribute(nic, "mac", "address")?.toLowerCase() ?? []),
      devices: [...new Set(devices)],
      hostBridges: plugged
        .filter(({ attributes }) => attributes.get("type") === "bridge")
        .flatMap((nic) => childAttribute(nic, "source", "bridge") ?? []),
      isAgentConnected: devicesOf(root, "channel").some(
        (channel) =>
          childAttribute(channel, "target", "name") === "org.qemu.guest_agent.0" &&
          childAttribute(channel, "target", "state") === "connected",
      ),
    };
  }

  async addresses(name: string, source: "lease" | "arp" | "agent", macs: readonly string[]) {
    // The ARP table is read directly, because libvirt 9.0 cannot read it from recent kernels ("wrong nlmsg len").
    if (source === "arp") return arpAddresses(readUtf8("/proc/net/arp", "state"), macs);
    if (source === "agent")
      return usableAddresses(agentInterfaces(await this.#command(name, "guest-network-get-interfaces")), macs);
    const { domains } = this.#reads;
    const domain = await domains.lookupByName(name);
    return usableAddresses(await domains.interfaceAddresses(domain, source, noDeadline), macs);
  }

  async #command(name: string, execute: string) {
    await using connection = await this.#open();
    const domain = await connection.domains.lookupByName(name);
    return await connection.guestAgent.command(
      domain,
      JSON.stringify({ execute }),
      commandSeconds,
      undefined,
      noDeadline,
    );
  }

  /** Concurrent callers share one ping. libvirt would queue a second one, which would look like a libvirtd stall. */
  ping(name: string): Promise<PingResult> {
    const ping = this.#pings.get(name) ?? this.#ping(name).finally(() => this.#pings.delete(name));
    this.#pings.set(name, ping);
    return ping;
  }

  /** Uses a raw command, because libvirt's ordinary agent calls have no timeout once the agent has responded. */
  async #ping(name: string): Promise<PingResult> {
    try {
      await this.#command(name, "guest-ping");
      return "answered";
    } catch (error) {
      if (!isAgentSilent(error)) return "unknown";
      // libvirt uses the same code when its own end of the channel has failed.
      return error.message.includes("due to an error") ? "unknown" : "silent";
    }
  }

  /** The bulk statistics are not used for disks, because they omit the counters when QEMU cannot be asked. */
  async activity(name: string): Promise<number | undefined> {
    try {
      await using connection = await this.#open();
      const { domains } = connection;
      const domain = await domains.lookupByName(name);
      const { reads, writes } = await domains.blockStats(domain, "", noDeadline);
      const [nics] = await domains.stats([domain], { interface: true }, {});
      const sent = [...(nics?.params ?? [])].filter(([key]) => /^net\.\d+\.tx\.pkts$/.test(key));
      return sent.reduce((sum, [, packets]) => sum + Number(packets), reads + writes);
    } catch {
      return undefined;
    }
  }

  async onSignal(listener: (name: string, signal: GuestSignal) => void): Promise<void> {
    await this.#reads.domains.onWatchdog(({ domain, action }) => {
      if (action === "reset" || action === "poweroff") listener(domain.name, `watchdog-${action}`);
    });
    await this.#reads.domains.onReboot(({ domain }) => listener(domain.name, "rebooted"));
  }
}
