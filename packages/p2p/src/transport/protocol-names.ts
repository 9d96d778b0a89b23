/**
 * Names and versions of the wire protocol.
 *
 * The major version is part of stream and topic names. Two releases use the highest major they share, so a release
 * that adds a major keeps the previous one. Smaller additions are *features*, announced in the hello: a host sends
 * nothing that its peer has not announced.
 */
import { AgentError } from "@berth/runtime/agent-error";
import { reportsByKind } from "../schemas/host-reports.ts";

/** Major protocol versions of this release, in order of preference. */
export const protocolMajors: readonly number[] = [1];

/**
 * Features in the order in which releases announce them. A new host report needs no entry.
 *
 * `gap-pull`: resends lost gossip batches. `probe`: responds to probes. `moves`: takes part in live migration. `holds`:
 * grants and accepts long leases. The others name what a host accepts: `notices` (messages outside the protocol),
 * `orders` (remote commands), `troubles` (health conditions), `policy` (pushed policy), `journals` (event logs),
 * `retry` (that command) and `failed-promises` (that notice). `paths`: accepts standby connections and reports about
 * them.
 */
const listedFeatures: readonly string[] = [
  ...["gap-pull", "notices", "probe", "orders", "troubles", "policy", "journals", "moves", "holds", "retry"],
  "failed-promises",
  "state-records",
  // Follows a change of timing profile without pausing guests, and accepts the `watchdog` notice.
  "profiles",
  "readiness",
  // Accepts the remote commands `cordon` and `uncordon`.
  "cordon",
  "stores",
  "collection",
  "replication",
  "lease-channel",
  "extended-leases",
  // Accepts the field `standbys` in the message `extending`.
  "standby-hosts",
  "guest-networks",
  "consoles",
  "paths",
  "powered-off",
  "unknown-guests",
  // Does not log an empty connection as a failure.
  "port-probes",
  // Persists and obeys `berth stop`, and accepts the remote command `reboot`.
  "guest-power",
  // Reads stop orders in registers and adverts, and so learns of any number of them.
  "stop-registers",
  // Accepts the field `stamp` in the notice `stores`.
  "store-stamps",
  "local-states",
  // Obeys `berth fleet shutdown`.
  "fleet-shutdown",
  "notified",
  "state-digests",
  "policy-parts",
  // Accepts the field `withholdsLeases` in the message `hold-reply`.
  "withheld-leases",
  // Accepts `hostCodes` in `troubles`, `isSuspended` in `replication`, and `condition` in `move-answer`.
  "condition-codes",
  "jobs",
  // Serves the calls of `inspection-calls.ts`, and stores the job of a guest whose gateway is outside its subnet.
  "inspections",
  // Accepts the field `lacksLocalData` in the notice `readiness`.
  "local-data-obstacles",
  // Accepts the fields `epoch` and `command` of the events in the notice `journal`.
  "event-fields",
  // Repairs whole pools, stores the jobs that verify them, moves stopped guests, and serves the call `findRecord`.
  "volume-objects",
];

export const protocolFeatures: readonly string[] = [
  ...new Set([...listedFeatures, ...[...reportsByKind.values()].map(({ feature }) => feature)]),
];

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
