/**
 * Tracks the voter configuration that this host uses. A higher number always wins: the old voters choose at most one
 * configuration per number (protocol, step 11), so a *holder* can safely accept one from any member. A *voter* serves a
 * configuration only after it has been activated with a copy of the registers.
 */
import type { ConfigNotice } from "../formats/messages.ts";
import type { Outbox } from "./outbox.ts";
import { majority } from "./quorum.ts";
import type { Configuration, HostId, VoterId } from "./types.ts";

export class Membership {
  readonly fleet: string;
  readonly #outbox: Outbox;
  #config: Configuration;
  #voterIds: readonly VoterId[];
  readonly #sealedBy = new Map<HostId, Configuration>();

  constructor(deps: { readonly outbox: Outbox }, init: { readonly fleet: string; readonly config: Configuration }) {
    this.#outbox = deps.outbox;
    this.fleet = init.fleet;
    this.#config = init.config;
    this.#voterIds = init.config.voters.map(({ voter }) => voter);
  }

  get config(): Configuration {
    return this.#config;
  }

  get voterIds(): readonly VoterId[] {
    return this.#voterIds;
  }

  isVoter(voter: VoterId, host: HostId): boolean {
    return this.#config.voters.some((v) => v.voter === voter && v.host === host);
  }

  /**
   * Records that an old voter is sealed for `next`. Only a sealed majority ends the old set, because an interrupted
   * change must not make hosts leave voters that still grant leases. Returns true if `next` was adopted.
   */
  noteSealed(from: HostId, next: Configuration): boolean {
    if (next.number !== this.#config.number + 1) return false;
    this.#sealedBy.set(from, next);
    const sealed = this.#config.voters.filter((v) => this.#sealedBy.has(v.host));
    return sealed.length >= majority(this.#config.voters.length) && this.adopt(next);
  }

  /** The target of a voter change that has begun and is not known to be complete. */
  get pendingChange(): Configuration | undefined {
    return this.#sealedBy.values().next().value;
  }

  /** Adopts the configuration if it is newer, and returns whether it was. */
  adopt(config: Configuration): boolean {
    if (config.number <= this.#config.number) return false;
    this.#config = config;
    this.#voterIds = config.voters.map(({ voter }) => voter);
    this.#sealedBy.clear();
    this.#outbox.persist({ kind: "config", value: config });
    this.#outbox.log({
      level: config.reset === undefined ? "info" : "alarm",
      code: config.reset === undefined ? "CONFIG_ADOPTED" : "CONFIG_RESET",
      text: `voter configuration ${config.number} with ${config.voters.length} ${config.voters.length === 1 ? "voter" : "voters"} is in force`,
    });
    return true;
  }

  notice(config: Configuration, sealed: boolean): ConfigNotice {
    return { kind: "config-notice", fleet: this.fleet, cfg: this.#config.number, config, sealed };
  }
}
