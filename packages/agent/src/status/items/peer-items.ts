/** API items for peers and the network between them. They follow the conventions in `status-items.ts`. */

export interface PeerItem {
  readonly name: string;
  readonly role: string;
  readonly state: string;
  readonly state_age_seconds: number;
  /** Not rounded, because a round trip takes less than a second. */
  readonly round_trip_seconds: number | null;
  readonly heard_age_seconds: number | null;
  readonly release: string | null;
  readonly clock_offset_seconds: number | null;
  /** The hosts that the peer reports as reachable or not. Empty if the peer itself is unreachable. */
  readonly hears: readonly { readonly host: string; readonly up: boolean; readonly heard_age_seconds?: number }[];
  /** Age of the report in `hears`. Null if there is none. */
  readonly told_age_seconds?: number | null;
  readonly queued_bytes: number;
  readonly features: readonly string[];
  readonly addresses: readonly string[];
}

/** A network path between this host and `peer`, identified by the dialed address. */
export interface PeerAddressItem {
  readonly peer: string;
  /** The host that owns the address: this host or the peer. */
  readonly host: string;
  readonly address: string;
}

export interface PeerNetworkItem {
  /** The paths to peers that have several. A `lost` path once worked and has been down for some seconds. */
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
  /** Each peer's wall clock minus this host's, if they differ by 5 s or more. */
  readonly clock_skew: readonly { readonly peer: string; readonly offset_seconds: number }[];
  /** Absent while the probes find no fault. */
  readonly ports?: readonly PortFaultItem[];
}

export interface PortFaultItem {
  readonly host: string;
  readonly from: string;
  readonly purpose: "peers" | "lease" | "join" | "migration";
  readonly port: number;
  /** A `PortFaultCode`. */
  readonly code?: string | undefined;
  /** False if a cause other than a firewall is equally likely. */
  readonly firewall: boolean;
  readonly text: string;
}
