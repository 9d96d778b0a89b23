import type { HostId } from "@berth/claims";
import { addressError } from "@berth/p2p/discovery/addresses";
import { sendRemovalNotice } from "@berth/p2p/discovery/removal-notice";
import type { HostKey } from "@berth/p2p/identity/host-key";
import type { MemberDocument } from "@berth/p2p/member-document";
import { hostId } from "@berth/p2p/schemas/common-schema";
import { addressesSchema } from "@berth/p2p/schemas/fleet-schema";
import { reasonOf } from "@berth/runtime/agent-error";
import type { AgentLog } from "@berth/runtime/process/agent-log";
import { z } from "zod";
import { readJson, writeJson } from "./fleet-files.ts";

/** Doubled after each failed attempt. It is short because a removed host is often just starting. */
const firstPauseMs = 5_000;
/** Longest retry delay. An attempt costs 20 ms of CPU time. */
const maxPauseMs = 60_000;
const retentionMs = 30 * 86_400_000;
/** Limit on pending notices. The oldest is dropped first. */
const maxEntries = 64;

const entrySchema = z.strictObject({
  host: hostId,
  peerId: z.string().min(1).max(128),
  addresses: addressesSchema,
  removedMs: z.number(),
});
const fileSchema = z.array(entrySchema).max(maxEntries);
type Entry = z.infer<typeof entrySchema>;

export interface RemovalNotifierOptions {
  readonly path: string;
  readonly key: HostKey;
  readonly networkKey?: Uint8Array;
  /** The configured addresses, which replace those of the member list. */
  readonly peerAddresses?: Readonly<Record<HostId, readonly string[]>> | undefined;
  readonly members: () => MemberDocument;
  readonly isUp: (host: HostId) => boolean;
  readonly log: Pick<AgentLog, "info" | "warn">;
  /** Wall clock, ms. @default Date.now */
  readonly nowMs?: () => number;
}

/** Sends the member list to each removed host until it confirms it. Without it, a removal looks like a partition. */
export class RemovalNotifier {
  readonly #options: RemovalNotifierOptions;
  readonly #pauses = new Map<string, { readonly nextMs: number; readonly pauseMs: number }>();
  /** The number of the list that each host has last announced. */
  readonly #numbers = new Map<HostId, number>();
  readonly #ended = new AbortController();
  #entries: readonly Entry[];
  #sending: Promise<void> | undefined;

  constructor(options: RemovalNotifierOptions) {
    this.#options = options;
    this.#entries = this.#read();
  }

  /** Also queues connected hosts, which may miss the list. A host that only changed its key is still a member. */
  changed(before: MemberDocument, after: MemberDocument): void {
    const nowMs = this.#nowMs();
    const gone = before.members.filter(({ hostId: host }) => after.members.every((member) => member.hostId !== host));
    const entries = gone.flatMap(({ hostId: host, peerId, addresses: listed }) => {
      const addresses = listed.filter((address) => addressError(address) === undefined);
      return addresses.length === 0 ? [] : [{ host, peerId, addresses, removedMs: nowMs }];
    });
    if (entries.length === 0) return;
    this.#save([...this.#entries, ...entries].slice(-maxEntries));
  }

  onNumber(host: HostId, number: number): void {
    this.#numbers.set(host, number);
  }

  /** Notifies the hosts that are due, one at a time. `nowMs` is monotonic. */
  tick(nowMs: number): void {
    if (this.#sending !== undefined || this.#entries.length === 0) return;
    const { members, number } = this.#options.members();
    const oldestMs = this.#nowMs() - retentionMs;
    const waiting = this.#entries.filter(({ host, peerId, removedMs }) => {
      if (removedMs <= oldestMs || this.#numbers.get(host) === number) return false;
      return members.every((member) => member.hostId !== host && member.peerId !== peerId);
    });
    if (waiting.length < this.#entries.length) this.#save(waiting);
    // A host that is still connected would get two connections with the same key.
    const due = waiting.find(
      ({ host, peerId }) => (this.#pauses.get(peerId)?.nextMs ?? 0) <= nowMs && !this.#options.isUp(host),
    );
    if (due === undefined) return;
    this.#sending = this.#notify(due, nowMs).finally(() => {
      this.#sending = undefined;
    });
  }

  async stop(): Promise<void> {
    this.#ended.abort();
    await this.#sending;
  }

  async #notify({ host, peerId, addresses: listed }: Entry, nowMs: number): Promise<void> {
    const { key, networkKey, peerAddresses, log, members } = this.#options;
    const addresses = peerAddresses?.[host] ?? listed;
    const before = this.#pauses.get(peerId)?.pauseMs ?? firstPauseMs / 2;
    const pauseMs = Math.min(maxPauseMs, 2 * before);
    this.#pauses.set(peerId, { nextMs: nowMs + pauseMs, pauseMs });
    const target = { key, networkKey, peerId, addresses, signal: this.#ended.signal };
    if (!(await sendRemovalNotice(target, members()).catch(() => false))) return;
    this.#save(this.#entries.filter((one) => one.peerId !== peerId));
    log.info("FLEET_FAREWELL", `${host} has acknowledged its removal from the fleet`);
  }

  #nowMs(): number {
    return (this.#options.nowMs ?? Date.now)();
  }

  #read(): readonly Entry[] {
    try {
      return readJson(this.#options.path, fileSchema) ?? [];
    } catch (error) {
      this.#options.log.warn("FLEET_FAREWELL", `cannot read the pending removal notices: ${reasonOf(error)}`);
      return [];
    }
  }

  #save(entries: readonly Entry[]): void {
    this.#entries = entries;
    try {
      writeJson(this.#options.path, entries);
    } catch (error) {
      this.#options.log.warn("FLEET_FAREWELL", `cannot save the pending removal notices: ${reasonOf(error)}`);
    }
  }
}
