import type { HostId } from "@berth/claims";
import type { PeerCounter, PeerLogLine } from "./peer-network.ts";

const names: readonly PeerCounter[] = [
  "refused",
  "unknown-peer",
  "wrong-key",
  "cloned",
  "wrong-fleet",
  "oversize",
  "malformed",
  "replayed",
  "bad-proof",
  "role-refused",
  "flooded",
  "slow-reader",
  "suspected",
  "expired",
  "path-switched",
  "incompatible",
  "guard-cut",
  "gap-pulled",
  "gap-lost",
  "joined",
  "join-refused",
  "discovered",
  "dialled",
  "dial-failed",
  "received",
  "sent",
  "prepares",
  "published",
];
/** Applies per cause. The table of causes is bounded too, so that a flood cannot exhaust memory. */
const logIntervalMs = 1_000;
const causesMax = 1_024;

/** Logs each cause at most once a second, so that an attacker cannot fill the disk with log lines. */
export class PeerTally {
  readonly #counts = new Map<PeerCounter, number>(names.map((name) => [name, 0]));
  readonly #log: (line: PeerLogLine) => void;
  readonly #loggedMs = new Map<string, number>();

  constructor(log: (line: PeerLogLine) => void = () => {}) {
    this.#log = log;
  }

  count(name: PeerCounter, by = 1): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + by);
  }

  warn(name: PeerCounter, text: string, host?: HostId): void {
    this.count(name);
    const now = performance.now();
    const key = `${name} ${host ?? ""}`;
    if (now - (this.#loggedMs.get(key) ?? Number.NEGATIVE_INFINITY) < logIntervalMs) return;
    if (this.#loggedMs.size >= causesMax) this.#loggedMs.clear();
    this.#loggedMs.set(key, now);
    this.#log({ level: "warning", code: name, text, ...(host !== undefined && { host }) });
  }

  info(code: PeerLogLine["code"], text: string, host?: HostId): void {
    this.#log({ level: "info", code, text, ...(host !== undefined && { host }) });
  }

  read(): Readonly<Record<PeerCounter, number>> {
    return Object.fromEntries(this.#counts) as Record<PeerCounter, number>;
  }
}
