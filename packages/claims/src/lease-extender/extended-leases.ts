/**
 * Tracks the hosts that keep their lease through the lease extender (protocol, step 17). Such a host may have no peer
 * connection at all and look dead, although its guests run. Only voters see its datagrams, so they tell the others.
 */

import type { ExtendedHost } from "../base/host.ts";
import type { Membership } from "../base/membership.ts";
import type { Outbox } from "../base/outbox.ts";
import type { Now } from "../base/time.ts";
import type { HostId } from "../base/types.ts";
import { type Extending, guestsPerMessage, type LateHost } from "../formats/messages.ts";
import type { Holder } from "../holder/holder.ts";
import type { Voter } from "../voter/voter.ts";
import { extensionRecentMs, isRecent, type RecentExtension } from "./recent-extension.ts";

interface Dependencies {
  readonly self: HostId;
  readonly outbox: Outbox;
  readonly membership: Membership;
  readonly holder: Holder;
  readonly voter: Voter | undefined;
}

export class ExtendedLeases {
  readonly #deps: Dependencies;
  /** By the host of another voter: the extensions in its latest announcement. */
  readonly #announced = new Map<HostId, ReadonlyMap<HostId, RecentExtension>>();
  #announcedMs = Number.NEGATIVE_INFINITY;
  #hasNews = false;
  /** The hosts that an operator has taken for dead since the last announcement. */
  readonly #disputed = new Set<HostId>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** When the next announcement is due (boot time). There is at most one per renewal period. */
  get nextMs(): number {
    const { renewMs } = this.#deps.membership.config.profile;
    return this.#hasNews ? this.#announcedMs + renewMs : Number.POSITIVE_INFINITY;
  }

  /** Records an extension that this host's voter granted at `atMs` (boot time). */
  onGranted(host: HostId, inc: number, atMs: number, isStandby = false): void {
    const { voter, membership } = this.#deps;
    const { profile } = membership.config;
    const stoppedMs = atMs + profile.fenceMs + profile.stopMs;
    voter?.state.extensions.set(host, { inc, untilMs: atMs + extensionRecentMs(profile), stoppedMs, isStandby });
    voter?.state.awaited.delete(host);
    this.#hasNews = true;
  }

  /**
   * A new configuration ends all extensions, so their absence no longer shows that a host has failed. Its last one
   * counts for as long as its guests may run.
   */
  onConfigChange(now: Now): void {
    const extensions = this.#deps.voter?.state.extensions;
    for (const [host, extension] of extensions ?? []) {
      if (extension.untilMs <= now.bootMs || extension.stoppedMs === undefined) continue;
      extensions?.set(host, { inc: extension.inc, untilMs: extension.stoppedMs });
      this.#hasNews = true;
    }
  }

  /** Every host hears an operator's FENCE, so a voter that disproves it tells them all, and at once. */
  dispute(host: HostId): void {
    this.#disputed.add(host);
    this.#hasNews = true;
    this.#announcedMs = Number.NEGATIVE_INFINITY;
  }

  onAnnouncement(from: HostId, { hosts, standbys = [] }: Extending, now: Now): void {
    const entries = hosts.map(
      ({ host, inc, remainingMs }) =>
        [host, { inc, untilMs: now.bootMs + remainingMs, isStandby: standbys.includes(host) }] as const,
    );
    this.#announced.set(from, new Map(entries));
  }

  /** Hosts whose renewals still arrive are not announced: they have a connection, and their voter may be overloaded. */
  tick(now: Now): void {
    const { voter, membership, outbox } = this.#deps;
    if (now.bootMs < this.nextMs) return;
    this.#hasNews = false;
    if (voter === undefined) return;
    const { fleet, config } = membership;
    const hosts: LateHost[] = [];
    for (const [host, { inc, untilMs }] of voter.state.extensions) {
      const renewedMs = voter.state.lastRenewalAt.get(host)?.bootMs ?? Number.NEGATIVE_INFINITY;
      if (untilMs <= now.bootMs) voter.state.extensions.delete(host);
      else if (now.bootMs - renewedMs > config.profile.renewMs || this.#disputed.has(host))
        hosts.push({ host, inc, remainingMs: Math.ceil(untilMs - now.bootMs) });
    }
    this.#disputed.clear();
    if (hosts.length === 0) return;
    this.#announcedMs = now.bootMs;
    const listed = hosts.slice(0, guestsPerMessage);
    const standbys = listed.flatMap(({ host }) => (voter.state.extensions.get(host)?.isStandby === true ? host : []));
    outbox.send("*", {
      kind: "extending",
      fleet,
      cfg: config.number,
      hosts: listed,
      ...(standbys.length > 0 && { standbys }),
    });
  }

  /** Whether some voter has recently extended the lease of this or an earlier incarnation of the host. */
  isExtended(host: HostId, inc: number, now: Now): boolean {
    return this.#byVoter().some(([, extensions]) => isRecent(extensions.get(host), inc, now));
  }

  /** Whether a voter has recently extended the host's lease for its standby, which shows that its agent has ended. */
  isOnStandby(host: HostId, now: Now): boolean {
    return this.#byVoter().some(([, extensions]) => {
      const extension = extensions.get(host);
      return extension?.isStandby === true && extension.untilMs > now.bootMs;
    });
  }

  /** Lists this host only while its own renewals fail. */
  list(now: Now): readonly ExtendedHost[] {
    const { self, holder } = this.#deps;
    const voters = new Map<HostId, HostId[]>(holder.dependsOnExtensions(now) ? [[self, []]] : []);
    for (const [voter, extensions] of this.#byVoter())
      for (const [host, { untilMs }] of extensions)
        if (host !== self && untilMs > now.bootMs) voters.set(host, [...(voters.get(host) ?? []), voter]);
    return [...voters].map(([host, by]) => ({
      host,
      by: by.sort(),
      ...(host !== self && this.isOnStandby(host, now) && { isStandby: true }),
    }));
  }

  #byVoter(): (readonly [HostId, ReadonlyMap<HostId, RecentExtension>])[] {
    const { self, voter } = this.#deps;
    return voter === undefined ? [...this.#announced] : [[self, voter.state.extensions], ...this.#announced];
  }
}
