import type { LogEvent } from "@berth/claims";
import { redact } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import type { AgentLog } from "@berth/runtime/process/agent-log";
import type { AgentEvent } from "./event-file.ts";
import { EventFile, type StoredEvent } from "./event-file.ts";

/** Number of events kept in memory. @default 10,000: several days of a typical fleet, about 3 MB */
const eventsMax = 10_000;
/** Each agent run starts at the next multiple, because a reader may have seen the IDs of events lost in a crash. */
const idStep = 1_000;

export interface EventLogInit {
  readonly log: AgentLog;
  readonly path: string;
  readonly bootId: string;
  readonly bootMs: () => number;
  readonly wallMs: () => number;
}

/** Holds the event in its public form, so that readers need no copies. */
interface Entry {
  readonly event: AgentEvent;
  readonly isOfThisBoot: boolean;
  /** The event's time: boot time for events of the current boot, wall-clock time otherwise. */
  readonly ms: number;
}

export class EventLog {
  /** Whether the previous agent run ended without being stopped. */
  readonly followsUncleanStop: boolean;
  readonly #init: EventLogInit;
  readonly #file: EventFile;
  readonly #listeners = new Set<(event: AgentEvent) => void>();
  readonly #run: number;
  readonly #firstId: number;
  #events: Entry[] = [];
  /** Events of earlier agent runs, loaded on first request to keep startup fast. */
  #earlier: readonly Entry[] | undefined;
  #lastId: number;

  constructor(init: EventLogInit) {
    this.#init = init;
    const { log, path } = init;
    const onProblem = (error: unknown, dropped: number) =>
      log.warn("EVENTS_NOT_KEPT", `the event log cannot be written, ${dropped} entries so far: ${reasonOf(error)}`);
    this.#file = new EventFile({ path, onProblem });
    const { lastId, lastAgentRun, isTorn, isUnfinished } = this.#file.end();
    this.followsUncleanStop = isUnfinished;
    this.#run = lastAgentRun + 1;
    this.#lastId = lastId === 0 ? 0 : Math.ceil((lastId + 1) / idStep) * idStep;
    this.#firstId = this.#lastId + 1;
    if (isTorn) {
      const text = "the last entry of the previous agent run was incomplete after a crash, and was skipped";
      this.write({ level: "warning", code: "JOURNAL_TORN", text });
    }
  }

  write(given: LogEvent): void {
    const note = { ...given, text: redact(given.text) };
    this.#lastId += 1;
    const { bootId: boot, log } = this.#init;
    const at = new Date(this.#init.wallMs()).toISOString();
    const event: StoredEvent = { ...note, id: this.#lastId, life: this.#run, at, boot, bootMs: this.#init.bootMs() };
    const entry = this.#entryOf(event);
    this.#events.push(entry);
    // Trim in blocks, so that the array is copied only once per hundred events.
    if (this.#events.length > eventsMax + 100) this.#events = this.#events.slice(-eventsMax);
    this.#file.append(event);
    const { level, code, text, guest, host } = note;
    const fields = { ...(guest === undefined ? {} : { guest }), ...(host === undefined ? {} : { host }) };
    if (level === "info") log.info(code, text, fields);
    else if (level === "warning") log.warn(code, text, fields);
    else log.error(code, text, fields);
    for (const listener of this.#listeners) listener(entry.event);
  }

  /**
   * Events after `id` and not older than `sinceMs` on the current wall clock, oldest first. Within this boot ages come
   * from the boot clock, so a step of the wall clock does not change the result.
   */
  since(id: number, sinceMs = Number.NEGATIVE_INFINITY): readonly AgentEvent[] {
    const { bootMs, wallMs } = this.#init;
    const earlier = id + 1 >= this.#firstId ? [] : this.#readEarlier();
    const bootedMs = wallMs() - bootMs();
    // The status page asks for all 10,000 events twice, so they are not copied for each step.
    const found: AgentEvent[] = [];
    let skipped = earlier.length + this.#events.length - eventsMax;
    for (const entries of [earlier, this.#events])
      for (const { event, ms, isOfThisBoot } of entries)
        if (skipped-- <= 0 && event.id > id && (isOfThisBoot ? bootedMs + ms : ms) >= sinceMs) found.push(event);
    return found;
  }

  listen(listener: (event: AgentEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Resolves when all events have been passed to the kernel. The file is not synced. */
  async close(): Promise<void> {
    await this.#file.flush();
  }

  #entryOf({ boot, bootMs, ...event }: StoredEvent): Entry {
    const isOfThisBoot = boot === this.#init.bootId;
    return { event, isOfThisBoot, ms: isOfThisBoot ? bootMs : Date.parse(event.at) };
  }

  #readEarlier(): readonly Entry[] {
    if (this.#earlier !== undefined) return this.#earlier;
    const { events, damaged } = this.#file.read();
    this.#earlier = events.filter(({ id }) => id < this.#firstId).map((event) => this.#entryOf(event));
    if (damaged > 0) {
      const lines = damaged === 1 ? "1 entry of the event log is" : `${damaged} entries of the event log are`;
      const text = `${lines} damaged on disk and skipped: ${this.#init.path}`;
      this.write({ level: "info", code: "JOURNAL_DAMAGED", text });
    }
    return this.#earlier;
  }
}
