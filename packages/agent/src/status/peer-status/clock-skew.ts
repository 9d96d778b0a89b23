import type { HostId } from "@berth/claims";
import { retainMembers, type Service } from "../../core/service.ts";

/** The smallest reported skew: well above the error of NTP and the delay of a notice on a busy host. */
const skewMinMs = 5_000;
/** Several spaced samples confirm a skew, because a delayed notice or a burst looks like a clock that is behind. */
const samplesMin = 3;
const spacingMs = 5_000;

interface Sample {
  readonly bootMs: number;
  readonly offsetMs: number;
}

export class ClockSkew implements Service {
  readonly #samples = new Map<HostId, readonly Sample[]>();

  /** @param sample the boot time at which a notice arrived, and the peer's clock minus this host's at that time */
  add(host: HostId, sample: Sample): void {
    const known = this.#samples.get(host) ?? [];
    const last = known.at(-1);
    if (Math.abs(sample.offsetMs) < skewMinMs) this.#samples.delete(host);
    else if (last === undefined || sample.bootMs - last.bootMs >= spacingMs)
      this.#samples.set(host, [...known, sample].slice(-samplesMin));
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    retainMembers(this.#samples, members);
  }

  /** Returns the confirmed skews: how far each host's clock is ahead of this host's, or behind if negative. */
  confirmed(): { host: HostId; offsetMs: number }[] {
    const confirmed = [...this.#samples].filter(([, samples]) => samples.length >= samplesMin);
    return confirmed.map(([host, samples]) => ({ host, offsetMs: samples.at(-1)?.offsetMs ?? 0 }));
  }
}
