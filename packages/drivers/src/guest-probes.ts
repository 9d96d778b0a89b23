export interface GuestWiring {
  readonly macs: readonly string[];
  /** The host's bridges and macvtap devices that the guest is connected to. */
  readonly devices: readonly string[];
  /** The bridge of each interface that is on one of the host's own bridges, and not on one that libvirt manages. */
  readonly hostBridges?: readonly string[];
  readonly isAgentConnected: boolean;
}

/** The guest rebooted, or its watchdog device expired and reset it or powered it off. */
export type GuestSignal = "rebooted" | "watchdog-reset" | "watchdog-poweroff";

/** `silent` means that the hypervisor reports the guest agent as unresponsive. Every other failure is `unknown`. */
export type PingResult = "answered" | "silent" | "unknown";

export interface GuestProbes {
  wiring(name: string): Promise<GuestWiring>;
  /** Returns the guest's valid, routable addresses. The source `agent` has the timeout and the taint of `ping`. */
  addresses(name: string, source: "lease" | "arp" | "agent", macs: readonly string[]): Promise<readonly string[]>;
  /** Never rejects. libvirt waits five seconds for the guest agent, and marks the domain as tainted. */
  ping(name: string): Promise<PingResult>;
  /** Counts the disk requests and sent packets of the guest. Never rejects, but waits while QEMU is blocked. */
  activity(name: string): Promise<number | undefined>;
  onSignal(listener: (name: string, signal: GuestSignal) => void): Promise<void>;
}

export const addressesMax = 8;
