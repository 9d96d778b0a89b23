/** What the lease keeper exchanges with its own host's protocol machine and with the keepers of other hosts. */
import { type Deadline, later } from "../time.ts";
import type { Configuration, HostId } from "../types.ts";

/** Identifies a lease: one incarnation of a host, under one configuration. */
interface LeaseName {
  readonly cfg: number;
  readonly inc: number;
  readonly nonce: string;
}

/** This host's lease, which the keeper extends when a renewal is late. */
export interface OwnLease extends Pick<Configuration, "voters" | "profile">, LeaseName {
  readonly bootId: string;
  readonly life: number;
  readonly validUntil: Deadline;
}

/** A lease that this host's voter has granted, and that the keeper may extend by `grantMs` while it lasts. */
export interface Grant extends LeaseName {
  readonly host: HostId;
  readonly expires: Deadline;
  readonly grantMs: number;
}

export type ExtenderCommand =
  /** `giveUpMs` is boot time: without a newer order by then, the agent counts as stuck. The loop sets it. */
  | { readonly kind: "own"; readonly lease: OwnLease | undefined; readonly giveUpMs?: number }
  | { readonly kind: "grant"; readonly grant: Grant }
  /** Without a host, every grant. */
  | { readonly kind: "revoke"; readonly host?: HostId };

/** A reply repeats its request. */
export interface Extension extends LeaseName {
  readonly kind: "extend" | "extended";
  readonly life: number;
  readonly attempt: number;
}

/** This host's lease as the keeper has extended it. */
export interface ExtendedLease {
  readonly bootId: string;
  readonly inc: number;
  readonly deadline: Deadline;
}

export type ExtenderReport =
  | ({ readonly kind: "own" } & ExtendedLease)
  | ({ readonly kind: "grant" } & Pick<Grant, "host" | "cfg" | "inc" | "expires">);

/** The dead-man's file, with the keeper's deadline if that is later and belongs to the same incarnation. */
export function withExtension<Feed extends Omit<ExtendedLease, "inc"> & { readonly inc?: number }>(
  feed: Feed | undefined,
  lease: ExtendedLease | undefined,
): Feed | undefined {
  if (feed === undefined || lease?.bootId !== feed.bootId || lease.inc !== feed.inc) return feed;
  return lease.deadline.bootMs > feed.deadline.bootMs
    ? { ...feed, deadline: later(feed.deadline, lease.deadline) }
    : feed;
}
