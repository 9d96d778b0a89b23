/**
 * Detects MTU black holes: paths that drop large packets without the ICMP message that would make TCP send smaller ones
 * (RFC 2923).
 *
 * One dropped packet blocks its connection permanently, so a probe uses a separate connection. The probe fails if a
 * small ping is answered and a large ping is not, while the peer is still reachable on its link. Nothing is probed
 * until a connection has broken.
 */
import type { AwakeClock } from "../failure-detection/awake-clock.ts";
import type { PeerRecord } from "../failure-detection/peer-record.ts";
import { dialMaxMs } from "../peer-limits.ts";
import type { PeerTiming } from "../peer-timing.ts";
import { paddingBytesMax, pathsMax } from "../schemas/path-schema.ts";
import type { PingChannel } from "./ping-channel.ts";

/** Consecutive failed probes that prove a black hole. Fewer can be ordinary packet loss. */
const failuresMin = 3;
const reprobeMs = 15_000;
/** A suspicion ends after this long without new evidence. */
const expiryMs = 60_000;

export interface MtuProbesDependencies {
  readonly clock: AwakeClock;
  readonly timing: PeerTiming;
  readonly record: PeerRecord;
  readonly dial: (address: string, signal: AbortSignal) => Promise<PingChannel>;
  readonly onChange: () => void;
}

interface Suspect {
  /** Whether this host has connected to the address before. If so, a failed dial means that the whole path is down. */
  readonly wasDialed: boolean;
  untilMs: number;
  nextMs: number;
  failures: number;
}

type Verdict = "passes" | "fails" | "unreachable" | "unknown";

export class MtuProbes {
  readonly #deps: MtuProbesDependencies;
  /** Suspects by address. The key is undefined for a peer that cannot be dialed. */
  readonly #suspects = new Map<string | undefined, Suspect>();
  #running: { untilMs: number; readonly limit: AbortController; channel?: PingChannel } | undefined;

  constructor(deps: MtuProbesDependencies) {
    this.#deps = deps;
  }

  get needsSmallPackets(): boolean {
    return this.#suspects.size > 0;
  }

  get blackHoles(): string[] {
    return [...this.#suspects].flatMap(([address, { failures }]) => (failures >= failuresMin ? (address ?? []) : []));
  }

  get connection() {
    return this.#running?.channel?.connection;
  }

  suspect(address: string | undefined, wasDialed: boolean): void {
    const { clock, onChange } = this.#deps;
    const known = this.#suspects.get(address);
    if (known !== undefined) known.untilMs = clock.nowMs + expiryMs;
    else if (this.#suspects.size < pathsMax)
      this.#suspects.set(address, { wasDialed, untilMs: clock.nowMs + expiryMs, nextMs: 0, failures: 0 });
    onChange();
  }

  /** @param mayProbe whether the link is up and the peer accepts additional connections */
  tick(mayProbe: boolean, nowMs: number): void {
    if (this.#running !== undefined) {
      if (nowMs > this.#running.untilMs) this.abort();
      return;
    }
    for (const [address, suspect] of this.#suspects) {
      if (nowMs > suspect.untilMs) {
        this.#suspects.delete(address);
        this.#deps.onChange();
      } else if (mayProbe && address !== undefined && nowMs >= suspect.nextMs) {
        void this.#probe(address).then((verdict) => this.#applyVerdict(address, suspect, verdict));
        return;
      }
    }
  }

  abort(): void {
    this.#running?.limit.abort();
    this.#running?.channel?.close("the probe timed out");
  }

  async #probe(address: string): Promise<Verdict> {
    const { clock, timing, record, dial } = this.#deps;
    const abort = new AbortController();
    this.#running = { untilMs: clock.nowMs + dialMaxMs, limit: abort };
    const running = this.#running;
    try {
      running.channel = await dial(address, abort.signal);
      if (!(await running.channel.ping())) return "unknown";
      running.untilMs = clock.nowMs + 2 * timing.suspectMs;
      if (await running.channel.ping(paddingBytesMax)) return "passes";
      return abort.signal.aborted && record.silentMs(clock.nowMs) < timing.suspectMs ? "fails" : "unknown";
    } catch {
      return abort.signal.aborted ? "unknown" : "unreachable";
    } finally {
      running.channel?.close("the probe has finished");
      this.#running = undefined;
    }
  }

  #applyVerdict(address: string, suspect: Suspect, verdict: Verdict): void {
    const { clock, onChange } = this.#deps;
    if (verdict === "fails") {
      suspect.failures += 1;
      suspect.untilMs = clock.nowMs + expiryMs;
    }
    const isOutage = verdict === "unreachable" && suspect.wasDialed && suspect.failures < failuresMin;
    if (verdict === "passes" || isOutage) this.#suspects.delete(address);
    suspect.nextMs = clock.nowMs + (verdict === "fails" && suspect.failures < failuresMin ? 0 : reprobeMs);
    onChange();
  }
}
