/**
 * Names and versions of the wire protocol.
 *
 * The major version is part of stream and topic names. Two releases use the highest major they share, so a release
 * that adds a major keeps the previous one. A smaller addition raises the *level*, which the hello announces: a host
 * sends nothing above its peer's level.
 */
import { AgentError } from "@berth/runtime/agent-error";

/** Major protocol versions of this release, in order of preference. */
export const protocolMajors: readonly number[] = [1];

/** The level of this release. */
export const protocolLevel = 6;

/** The level of the previous release. A peer below it is *outdated*: it exchanges only heartbeats and gossip. */
export const oldestLevel = 5;

/** @until 0.7.0: release 0.5.0 tests each of these names. Never add one. */
const frozenFeatures: readonly string[] = `
  gap-pull notices probe orders troubles policy journals moves holds retry failed-promises state-records profiles
  readiness cordon stores collection replication lease-channel extended-leases standby-hosts guest-networks consoles
  paths powered-off unknown-guests port-probes guest-power stop-registers store-stamps local-states fleet-shutdown
  notified state-digests policy-parts withheld-leases condition-codes jobs inspections local-data-obstacles
  event-fields volume-objects silent-guests drain drawbacks stored-orders fleet-settings rebuild space backups`
  .trim()
  .split(/\s+/);

export const protocolFeatures: readonly string[] = [...frozenFeatures, `level-${protocolLevel}`];

/** Returns the level that a hello announces. Release 0.5.0 states none, but is the first with `volume-objects`. */
export function levelOf(features: readonly string[]): number {
  const stated = features.find((name) => /^level-\d+$/.test(name));
  if (stated !== undefined) return Number(stated.slice("level-".length));
  return features.includes("volume-objects") ? 5 : 0;
}

/** A pseudo-feature that requests small packets before the peer sends anything large. See `mtu-probes.ts`. */
export const smallPacketsRequest = "small-packets";

/** Each name contains the fleet's id, so that agents of different fleets share no protocol. */
export class ProtocolNames {
  readonly majors: readonly number[];
  readonly #root: string;

  /** @throws AgentError CONFIG_INVALID for a fleet id that is not valid in a protocol name */
  constructor(fleet: string, majors: readonly number[] = protocolMajors) {
    if (!/^[A-Za-z0-9._-]{1,64}$/.test(fleet)) {
      const message = `the fleet id ${JSON.stringify(fleet)} must be 1 to 64 letters, digits, dots, dashes or underscores`;
      throw new AgentError("CONFIG_INVALID", message);
    }
    this.majors = majors;
    this.#root = `berth/${fleet}`;
  }

  /** Prefix of libp2p's own protocols (identify, ping), without the leading slash. */
  get prefix(): string {
    return this.#root;
  }

  /** The protocol for votes, renewals and all other unicast messages. */
  messages(major: number): string {
    return `/${this.#root}/messages/${major}`;
  }

  heartbeats(major: number): string {
    return `/${this.#root}/heartbeats/${major}`;
  }

  pulls(major: number): string {
    return `/${this.#root}/pulls/${major}`;
  }

  /** The protocol of standby connections and MTU probes. */
  get pings(): string {
    return `/${this.#root}/pings/1`;
  }

  /** The protocol that notifies a removed host which has not confirmed its removal. */
  get removal(): string {
    return `/${this.#root}/farewell/1`;
  }

  topic(major: number): string {
    return `${this.#root}/gossip/${major}`;
  }

  /** gossipsub's protocols. The version number is gossipsub's own. */
  get gossip(): string[] {
    return [`/${this.#root}/meshsub/1.1.0`];
  }

  majorOf(protocol: string): number {
    return Number(protocol.slice(protocol.lastIndexOf("/") + 1));
  }
}
