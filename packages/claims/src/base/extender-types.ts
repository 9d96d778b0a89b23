/**
 * What the lease extender exchanges with its own host's protocol machine and with the extenders of other hosts. `life`
 * is the number of the agent run.
 */
import type { AgentRunId } from "./job-types.ts";
import { type Deadline, later } from "./time.ts";
import type { Configuration, HostId } from "./types.ts";

export interface LeaseName {
  readonly cfg: number;
  readonly inc: number;
  readonly nonce: string;
}

/** This host's lease, which the extender extends when a renewal is late. */
export interface OwnLease extends Pick<Configuration, "voters" | "profile">, LeaseName {
  readonly bootId: string;
  readonly life: number;
  readonly validUntil: Deadline;
}

/** A lease that this host's voter has granted, and that the extender may extend by `grantMs` while it is valid. */
export interface Grant extends LeaseName {
  readonly host: HostId;
  readonly expires: Deadline;
  readonly grantMs: number;
}

export type ExtenderCommand =
  /** `giveUpMs` (boot time): without a newer command by then, the agent counts as stuck. `HostLoop` sets it. */
  | { readonly kind: "own"; readonly lease: OwnLease | undefined; readonly giveUpMs?: number }
  | { readonly kind: "grant"; readonly grant: Grant }
  /** Without `host`, revokes every grant. */
  | { readonly kind: "revoke"; readonly host?: HostId }
  | ({ readonly kind: "response" } & ProbeResponse);

/** The extender's response, until `untilMs` (boot time), to a probe from `host` that carries `query`. */
export interface ProbeResponse {
  readonly host: HostId;
  readonly query: string;
  readonly response: string;
  readonly untilMs: number;
}

/** An extension request or its reply, which repeats the request's fields. Sent between hosts. */
export interface Extension extends LeaseName {
  readonly kind: "extend" | "extended";
  readonly life: number;
  readonly attempt: number;
}

export interface ExtendedLease {
  readonly bootId: string;
  readonly inc: number;
  readonly deadline: Deadline;
}

export type ExtenderReport =
  /** The host's standby has reported that this agent run and the tools of its jobs have ended. */
  | { readonly kind: "run-ended"; readonly host: HostId; readonly run: AgentRunId }
  | ({ readonly kind: "own" } & ExtendedLease)
  | ({ readonly kind: "grant"; readonly isStandby?: true } & Pick<Grant, "host" | "cfg" | "inc" | "expires">)
  /** A standby has requested an extension of a grant that has expired, or that the extender does not have. */
  | ({ readonly kind: "lapsed"; readonly host: HostId } & LeaseName)
  /** A standby's probe asks whether other hosts can take its guests (`formats/failover-queries.ts`). */
  | { readonly kind: "query"; readonly host: HostId; readonly query: string };

/** The extended deadline applies only if it is later and belongs to the same boot and incarnation. */
export function withExtension<Feed extends Omit<ExtendedLease, "inc"> & { readonly inc?: number }>(
  feed: Feed | undefined,
  lease: ExtendedLease | undefined,
): Feed | undefined {
  if (feed === undefined || lease?.bootId !== feed.bootId || lease.inc !== feed.inc) return feed;
  return lease.deadline.bootMs > feed.deadline.bootMs
    ? { ...feed, deadline: later(feed.deadline, lease.deadline) }
    : feed;
}
