/** What a hypervisor can tell about the inside of a running guest. Nothing here changes a guest. */

export interface GuestWiring {
  readonly macs: readonly string[];
  /** The host's bridges and macvtap devices that the guest is connected to. */
  readonly devices: readonly string[];
  readonly isAgentConnected: boolean;
}

/** The guest rebooted, or its watchdog device expired and reset it or powered it off. */
export type GuestSignal = "rebooted" | "watchdog-reset" | "watchdog-poweroff";

/** `silent`: the hypervisor says that the guest agent does not respond. Every other failure is `unknown`. */
export type PingResult = "answered" | "silent" | "unknown";

export interface GuestProbes {
  wiring(name: string): Promise<GuestWiring>;
  /** Valid, routable addresses. With `agent` the call may hang until the guest stops, and holds one of libvirtd's workers so long. */
  addresses(name: string, source: "lease" | "arp" | "agent", macs: readonly string[]): Promise<readonly string[]>;
  /** The guest agent's addresses with the time limit of `ping`, at the same price. */
  addressesInTime(name: string, macs: readonly string[]): Promise<readonly string[]>;
  /** Never rejects. libvirt waits five seconds for the guest agent, and marks the domain as tainted. */
  ping(name: string): Promise<PingResult>;
  /** Ends with the connection. */
  onSignal(listener: (name: string, signal: GuestSignal) => void): Promise<void>;
}

/** Per guest. */
export const addressesMax = 8;
