import type { HostId } from "@berth/claims";
import type { AgentNotice, NoticeChannel, ReportedEvent } from "@berth/p2p/agent-notice";
import type { AgentEvent } from "../../core/events/event-file.ts";
import { type NoticeHandlers, retainMembers, type Service } from "../../core/service.ts";

/** Events kept per host: enough for an outage in which dozens of guests fail over. */
const keptMax = 100;
const batchMax = 100;
const textMax = 300;
/** Codes of informational events that concern this host without naming it. */
const aboutSelf = /^(LIFE|LEASE)_/;

interface EventFeedInit {
  readonly channel: NoticeChannel;
  readonly wallMs: () => number;
}

/**
 * Shares events between hosts, so that any host can show a whole outage, including the last events of a host that died.
 * Nothing is resent: a lost event is still in its own host's log.
 */
export class EventFeed implements Service {
  readonly handlers: NoticeHandlers = {
    journal: (from, { wallClockMs, events }) => {
      // The two wall clocks may differ, so convert the times while preserving each event's age.
      const offsetMs = this.#init.wallMs() - wallClockMs;
      const byId = new Map(this.#received.get(from)?.map((event) => [event.id, event]));
      for (const event of events) {
        const atMs = event.atMs + offsetMs;
        // A notice that waited in a stalled link dates its events too late. The peer repeats them when the link is back.
        if (atMs < (byId.get(event.id)?.atMs ?? Number.POSITIVE_INFINITY)) byId.set(event.id, { ...event, atMs });
      }
      this.#received.set(from, [...byId.values()].slice(-keptMax));
    },
  };
  readonly #init: EventFeedInit;
  readonly #received = new Map<HostId, readonly ReportedEvent[]>();
  #own: readonly ReportedEvent[] = [];
  #unsent: ReportedEvent[] = [];

  constructor(init: EventFeedInit) {
    this.#init = init;
  }

  get received(): ReadonlyMap<HostId, readonly ReportedEvent[]> {
    return this.#received;
  }

  add({ id, at, level, code, text, guest, host, epoch, command }: AgentEvent): void {
    if (level === "info" && guest === undefined && host === undefined && !aboutSelf.test(code)) return;
    const about = {
      ...(guest !== undefined && { guest }),
      ...(host !== undefined && { host }),
      ...(epoch !== undefined && { epoch }),
      ...(command !== undefined && { command: command.slice(0, textMax) }),
    };
    const event = { id, atMs: Date.parse(at), level, code: code.slice(0, 64), text: text.slice(0, textMax), ...about };
    this.#own = [...this.#own.slice(1 - keptMax), event];
    this.#unsent.push(event);
    if (this.#unsent.length > 5 * batchMax) this.#unsent = this.#unsent.slice(-batchMax);
  }

  publish(): void {
    if (this.#unsent.length > 0) this.#init.channel.broadcastNotice(this.#notice(this.#unsent.splice(0, batchMax)));
  }

  onPeerUp(host: HostId): void {
    if (this.#own.length > 0) this.#init.channel.sendNotice(host, this.#notice(this.#own));
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    retainMembers(this.#received, members);
  }

  #notice(events: readonly ReportedEvent[]): AgentNotice {
    return { kind: "journal", wallClockMs: this.#init.wallMs(), events };
  }
}
