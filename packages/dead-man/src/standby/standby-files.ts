/**
 * The files in the run directory through which agents instruct the standby: `standby-KEY` for each key of
 * `StandbyContents`. A file of another version counts as missing. A final stop removes `standby-agent`.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { GuestId, HostId, ProcessIdentity, StandbyCharter } from "@berth/claims";
import type { Endpoint } from "@berth/p2p/lease-channel/lease-channel";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { type AgentOnDuty, mayBeRunning, readAgentOnDuty, standbyPath } from "../agent-on-duty.ts";
import { readTmpfsFile, replaceTmpfsFile } from "../tmpfs-file.ts";

export interface StandbyPeer {
  readonly host: HostId;
  /** The raw Ed25519 key in base64url. */
  readonly key: string;
  readonly addresses: readonly string[];
  /** Empty unless the agent has resolved the addresses, as it does for voters. */
  readonly endpoints: readonly Endpoint[];
}

export interface StandbyContents {
  readonly agent: Omit<AgentOnDuty, "version">;
  readonly charter: StandbyCharter;
  /** Agents that may have locked the store since the charter was written, and have not voted. */
  readonly openers: { readonly processes: readonly ProcessIdentity[] };
  readonly channel: {
    readonly fleet: string;
    readonly self: HostId;
    readonly listen: readonly Endpoint[];
    readonly peers: readonly StandbyPeer[];
  };
  readonly guests: {
    /** Guests that run outside this host, where the standby cannot observe them. */
    readonly remote: readonly GuestId[];
    readonly replicas: readonly { readonly guest: GuestId; readonly resource: string }[];
  };
  /** The fence-peer handler of a DRBD resource whose writes wait for the agent. */
  readonly [waiter: `waiter-${string}`]: ProcessIdentity;
}

const version = 1;

export function waiterOf(resource: string): `waiter-${string}` {
  return `waiter-${encodeURIComponent(resource)}`;
}

export class StandbyFiles {
  readonly #runDir: string;
  readonly #store: string;

  constructor({ runDir, stateDir }: { readonly runDir: string; readonly stateDir: string }) {
    this.#runDir = runDir;
    this.#store = join(stateDir, "store");
  }

  get lockPath(): string {
    return `${this.#store}.lock`;
  }

  readAgent(): AgentOnDuty | undefined {
    return readAgentOnDuty(this.#runDir);
  }

  read<Name extends keyof StandbyContents>(name: Name): StandbyContents[Name] | undefined {
    const content = readTmpfsFile(standbyPath(this.#runDir, name)) as { version?: unknown } | undefined;
    return content?.version === version ? (content as StandbyContents[Name]) : undefined;
  }

  /**
   * Removes a file that cannot be replaced, as on a full tmpfs, because the standby must not act on an outdated one.
   */
  write<Name extends keyof StandbyContents>(name: Name, content: StandbyContents[Name]): boolean {
    try {
      replaceTmpfsFile(standbyPath(this.#runDir, name), { ...content, version });
      return true;
    } catch {
      this.remove(name);
      return false;
    }
  }

  remove(...names: readonly (keyof StandbyContents)[]): void {
    for (const name of names) rmSync(standbyPath(this.#runDir, name), { force: true });
  }

  /**
   * Returns the process that used the store last, provided that it keeps the charter current. An earlier release does
   * not, but it replaces the store's lock file before it votes, and removes that file when it stops.
   */
  knownStoreUser(): ProcessIdentity | undefined {
    const lock = readOrUndefined(this.lockPath);
    const agent = this.readAgent();
    if (agent === undefined || !existsSync(this.#store)) return undefined;
    const known = [agent, ...(this.read("openers")?.processes ?? [])];
    // The file is missing for a moment while a known agent takes the lock over, or closes the store after a failure.
    const holder = lock ?? (known.find(mayBeRunning) || readOrUndefined(this.lockPath));
    return typeof holder === "string" ? known.find((process) => isNamedBy(holder, process)) : holder;
  }
}

function isNamedBy(lock: string, process: ProcessIdentity): boolean {
  try {
    const { pid, started } = JSON.parse(lock) as { pid?: unknown; started?: unknown };
    return pid === process.pid && started === String(process.startTicks);
  } catch {
    return false;
  }
}
