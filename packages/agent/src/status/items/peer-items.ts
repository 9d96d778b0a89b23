/** Peers and the network between them in the API's answers, in the form that `status-items.ts` describes. */

/** Another agent, as the answering host hears it. */
export interface PeerItem {
  readonly name: string;
  readonly role: string;
  readonly state: string;
  /** Since the state last changed. */
  readonly state_age_seconds: number;
  /** Exact, as it is below a second. */
  readonly round_trip_seconds: number | null;
  readonly heard_age_seconds: number | null;
  readonly release: string | null;
  readonly clock_offset_seconds: number | null;
  /** Who it hears, by its own word; empty for a peer that is not heard. */
  readonly hears: readonly { readonly host: string; readonly up: boolean; readonly heard_age_seconds?: number }[];
  /** How old that word is; null where there is none. */
  readonly told_age_seconds?: number | null;
  readonly queued_bytes: number;
  readonly features: readonly string[];
  readonly addresses: readonly string[];
}

/** A network path between this host and `peer`, named by the address that is dialled. */
export interface PeerAddressItem {
  readonly peer: string;
  /** Which of the two has the address. */
  readonly host: string;
  readonly address: string;
}

/** The network between this host and its peers. */
export interface PeerNetworkItem {
  /** Where there are several. `lost`: down for some seconds, and known to have worked. */
  readonly paths: readonly (PeerAddressItem & { readonly state: "up" | "down" | "lost" })[];
  /** Paths that pass small packets and drop large ones. */
  readonly black_holes: readonly PeerAddressItem[];
  /** Connections that broke repeatedly, by the peer's IP address or name. */
  readonly flapping: readonly {
    readonly peer: string;
    readonly address: string;
    readonly count: number;
    readonly within_seconds: number;
  }[];
  /** The peer's wall clock less this host's, where they differ by 5 s or more. */
  readonly clock_skew: readonly { readonly peer: string; readonly offset_seconds: number }[];
  /** Absent while the probes find no fault. */
  readonly ports?: readonly PortFaultItem[];
}

/** A port of `host` that `from` cannot reach. */
export interface PortFaultItem {
  readonly host: string;
  readonly from: string;
  readonly purpose: "peers" | "lease" | "join" | "migration";
  readonly port: number;
  /** False where another cause is as possible. */
  readonly firewall: boolean;
  readonly text: string;
}
