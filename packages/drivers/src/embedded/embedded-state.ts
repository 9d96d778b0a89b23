import type { DomainState } from "@berth/model";

/** The records are stored as JSON, so their field names are fixed. */
export interface EmbeddedState {
  readonly domains: Map<string, EmbeddedDomain>;
  readonly networks: Map<string, EmbeddedNetwork>;
  /** Volumes by path. No files are created, since embedded guests never read them. */
  readonly volumes: Map<string, EmbeddedVolume>;
}

export interface EmbeddedSize {
  readonly vcpus: { readonly current: number; readonly maximum: number };
  readonly memoryKib: { readonly current: number; readonly maximum: number };
}

/** A domain. It is active if it has an `active` definition, and persistent if it has an `inactive` one. */
export interface EmbeddedDomain {
  readonly name: string;
  readonly uuid: string;
  readonly state: Extract<DomainState, "running" | "paused" | "shutoff" | "crashed">;
  readonly autostart: boolean;
  readonly managedSave: boolean;
  readonly inactive?: EmbeddedDefinition;
  readonly active?: EmbeddedDefinition;
  /** Identifies one run from start to stop, like a process ID. Present while the domain is active. */
  readonly run?: string;
}

/** A definition as libvirt would print it, with the sizes that `observe` reports. */
export interface EmbeddedDefinition extends EmbeddedSize {
  readonly xml: string;
  /** Networks that must be active before the guest starts. */
  readonly networks: readonly string[];
  readonly ignoresShutdown: boolean;
}

/** A network. It is active if it has `activeXml`, and persistent if it has `inactiveXml`. */
export interface EmbeddedNetwork {
  readonly name: string;
  readonly uuid: string;
  readonly autostart: boolean;
  readonly inactiveXml?: string;
  readonly activeXml?: string;
}

export interface EmbeddedVolume {
  readonly path: string;
  /** If absent, the volume is as large as its backing image. */
  readonly capacityBytes?: number;
  readonly backing?: string;
}

export function emptyState(): EmbeddedState {
  return { domains: new Map(), networks: new Map(), volumes: new Map() };
}
