import { isActive, type Observation, type ObservedDomain } from "@berth/model";

/** The result of the last poll of this host's hypervisors. Written by `HostGuests` only. */
export class DomainState {
  byName: ReadonlyMap<string, ObservedDomain> = new Map();
  /** The URI of the hypervisor that has each domain. */
  uris: ReadonlyMap<string, string> = new Map();
  /** Undefined before the first successful poll. */
  observation: { readonly what: Observation; readonly bootMs: number } | undefined;
  problem: string | undefined;

  get isReachable(): boolean {
    return this.observation !== undefined && this.problem === undefined;
  }

  activeGuests(): ReadonlySet<string> {
    return new Set([...this.byName].flatMap(([name, { state }]) => (isActive(state) ? [name] : [])));
  }
}

export type ObservedDomains = Readonly<DomainState>;
