/** Sends what `digest.ts` decides. Nothing waits for a delivery, and each receiver has at most one in progress. */

import { join } from "node:path";
import { type HostId, majority } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import { writeFileAtomicallyAsync } from "@berth/runtime/state/atomic-file";
import { z } from "zod";
import type { EventLog } from "../core/events/event-log.ts";
import type { HostContext } from "../core/host-context.ts";
import { readJsonFile } from "../core/json-file.ts";
import { ReplicatedValue } from "../core/replicated-value.ts";
import type { NoticeHandlers, Service } from "../core/service.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import type { ReceiverItem } from "../status/items/site-items.ts";
import { knownGuests } from "../status/views/fleet-guests.ts";
import { Channel } from "./channel.ts";
import { fleetView } from "./fleet-view.ts";
import { type Notification, notification, testNotification } from "./message.ts";
import { type Receiver, receiversOf } from "./receivers.ts";

const storedSchema = z.object({
  version: z.literal(1),
  enabledMs: z.number(),
  digests: z.record(
    z.string(),
    z.object({ marks: z.array(z.tuple([z.string(), z.number()])), open: z.array(z.string()) }),
  ),
});

/** A new agent first reaches its peers and probes its host, or it would report findings that are about to change. */
const warmUpMs = 15_000;
/** The interval of the checks for news while there is none. */
const idleMs = 5_000;
/** With the wait for the next check and for the server, a monitor that expects one every minute gets it in time. */
const heartbeatMs = 45_000;

interface Dependencies extends Pick<HostContext, "agent" | "home" | "clock" | "network" | "ownership"> {
  readonly eventLog: Pick<EventLog, "write" | "since">;
}

export class Notifier implements Service {
  readonly handlers: NoticeHandlers;
  readonly #deps: Dependencies;
  readonly #source: { snapshot(): AgentSnapshot };
  #channels: readonly Channel[];
  readonly #replicated: ReplicatedValue<"notified">;
  readonly #path: string;
  #enabledMs: number;
  readonly #activeMs = performance.now() + warmUpMs;
  readonly #startedMs = Date.now();
  #nextPollMs = 0;
  #stored = "";
  #storing: Promise<void> | undefined;

  constructor(deps: Dependencies, source: { snapshot(): AgentSnapshot }) {
    this.#deps = deps;
    this.#source = source;
    this.#path = join(deps.home.stateDir, "notified.json");
    const stored = deps.agent.notify && readJsonFile(this.#path, storedSchema);
    this.#enabledMs = Math.min(stored?.enabledMs ?? Date.now(), Date.now());
    this.#channels = receiversOf(deps.agent.notify ?? {}).map(
      (each) => new Channel(each, deps.eventLog, stored?.digests[each.id]),
    );
    this.#replicated = new ReplicatedValue(deps, "notified", () => {
      // The next host takes the heartbeat over as soon as this one no longer lists it.
      const receivers = this.#channels
        .filter(({ receiver, failures }) => receiver.kind !== "heartbeat" || failures === 0)
        .map(({ receiver: { id }, digest }) => ({ id, marks: digest.state.marks }));
      return this.#isActive ? { kind: "notified", version: 1, startedMs: this.#startedMs, receivers } : undefined;
    });
    this.handlers = {
      notified: (from, notice) => {
        this.#replicated.handlers.notified?.(from, notice);
        for (const { id, marks } of notice.receivers)
          this.#channels.find(({ receiver }) => receiver.id === id)?.digest.merge(marks);
      },
    };
  }

  /** One failure may be the very outage that is being reported. */
  get failing(): readonly ReceiverItem[] {
    return this.#channels.filter(({ failures }) => failures > 2).map(({ item }) => item);
  }

  get #isActive(): boolean {
    return this.#channels.length > 0 && performance.now() >= this.#activeMs;
  }

  onSettingsChanged(): void {
    const known = new Map(this.#channels.map((channel) => [channel.receiver.id, channel]));
    const receivers = receiversOf(this.#deps.agent.notify ?? {});
    if (known.size === 0) this.#enabledMs = Date.now();
    this.#channels = receivers.map((receiver) =>
      Object.assign(known.get(receiver.id) ?? new Channel(receiver, this.#deps.eventLog), { receiver }),
    );
  }

  onPeerUp(host: HostId): void {
    this.#replicated.onPeerUp(host);
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    this.#replicated.onMembersChanged(members);
  }

  async stop(): Promise<void> {
    await this.#storing;
  }

  async test(): Promise<readonly ReceiverItem[]> {
    await Promise.all(this.#channels.map((channel) => channel.test(testNotification(this.#sender()))));
    return this.#channels.map(({ item }) => item);
  }

  /** The event becomes an incident, which every host with a receiver can deliver. */
  reportFailure(text: string): void {
    this.#deps.eventLog.write({ level: "warning", code: "FAILURE_REPORTED", text });
  }

  tick(): void {
    const nowMs = performance.now();
    if (!this.#isActive || (nowMs < this.#nextPollMs && this.#deps.ownership.standing().shutdown === undefined)) return;
    try {
      this.#poll(nowMs);
    } catch (error) {
      // A fault in a report must not end the agent, and with it the lease.
      this.#nextPollMs = nowMs + heartbeatMs;
      this.#deps.eventLog.write({
        level: "alarm",
        code: "NOTIFY_FAILED",
        text: `no message can be prepared: ${reasonOf(error)}`,
      });
    }
  }

  #poll(nowMs: number): void {
    const snapshot = this.#source.snapshot();
    const view = fleetView(snapshot, this.#deps.eventLog, this.#enabledMs);
    const up = snapshot.peers.flatMap(({ state, member }) => (state === "up" ? member.hostId : []));
    for (const channel of this.#channels.filter(({ nextMs }) => nextMs <= nowMs)) {
      const { receiver, digest } = channel;
      const rank = up.filter((host) => this.#precedes(host, receiver)).length;
      if (receiver.kind === "heartbeat") {
        const { voters } = snapshot.claims.config;
        const reachable = voters.filter(({ host }) => host === snapshot.self || up.includes(host));
        if (rank > 0) channel.failures = 0;
        else if (reachable.length >= majority(voters.length))
          void this.#deliver(channel, testNotification(this.#sender()), heartbeatMs);
        continue;
      }
      digest.retain((guest) => knownGuests(snapshot).has(guest));
      const news = digest.poll(view, rank, nowMs);
      if (news !== undefined)
        void this.#deliver(channel, notification(this.#sender(), news), 0, () => digest.delivered(news));
    }
    this.#nextPollMs = nowMs + (this.#channels.some(({ digest }) => digest.isCollecting) ? idleMs / 3 : idleMs);
    this.#share();
  }

  /** The oldest agent sends, because it has seen both the start and the end of the most findings. */
  #precedes(host: HostId, { id }: Receiver): boolean {
    const peer = this.#replicated.of(host)?.value;
    if (peer?.receivers.some((receiver) => receiver.id === id) !== true) return false;
    return peer.startedMs === this.#startedMs ? host < this.#deps.home.self : peer.startedMs < this.#startedMs;
  }

  async #deliver(channel: Channel, message: Notification, pauseMs: number, onDelivered?: () => void): Promise<void> {
    if (await channel.deliver(message, pauseMs)) onDelivered?.();
    this.#share();
  }

  #sender() {
    const { fleet, self: host } = this.#deps.home;
    return { fleet, host, at: new Date().toISOString() };
  }

  /** A file that is lost costs at most a repeated message, so a failed write is only tried again. */
  #share(): void {
    this.#replicated.publish();
    const digests = Object.fromEntries(this.#channels.map(({ receiver, digest }) => [receiver.id, digest.state]));
    const text = JSON.stringify({ version: 1, enabledMs: this.#enabledMs, digests });
    if (text === this.#stored) return;
    this.#storing ??= writeFileAtomicallyAsync(this.#path, text, { sync: "file", createDirectory: false })
      .then(() => {
        this.#stored = text;
      })
      .catch(() => {})
      .finally(() => {
        this.#storing = undefined;
      });
  }
}
