/**
 * The event log on disk, so that `berth events` covers earlier agent runs, up to a crash.
 *
 * Two files of bounded size; the older ends in `.1`. Appends are neither synced nor awaited, because lease renewals
 * must not wait for a disk. A power cut may lose the last seconds or tear a line; lines with a wrong checksum are
 * skipped and counted.
 */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { appendFile, rename, stat } from "node:fs/promises";
import type { LogEvent } from "@berth/claims";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";

export interface AgentEvent extends LogEvent {
  /** Increments within an agent run. The next run continues from a higher number. */
  readonly id: number;
  /** The number of the agent run, counted from the start of the log. Events are stored, so the field name is fixed. */
  readonly life: number;
  /** Wall-clock time of the event (RFC 3339). */
  readonly at: string;
}

/** Size at which the file is rotated. @default 1 MiB: about 5,000 entries, which take about 10 ms to read */
const fileBytes = 1_048_576;
/** Limit on lines queued while the disk is stalled. Further lines are dropped and counted. */
const queuedMax = 2_000;
const tailBytes = 65_536;

/** An event as stored on disk. It adds the boot time, which unlike the wall clock cannot be set. */
export interface StoredEvent extends AgentEvent {
  readonly boot: string;
  readonly bootMs: number;
}

export interface StoredEvents {
  readonly events: readonly StoredEvent[];
  readonly damaged: number;
}

export interface EventFileEnd {
  /** ID of the newest entry; 0 if the log is empty. */
  readonly lastId: number;
  readonly lastAgentRun: number;
  /** Whether the last agent run has no entry for its end. */
  readonly isUnfinished: boolean;
  /** Whether the file ends in the middle of a line, because the machine crashed during a write. */
  readonly isTorn: boolean;
}

export class EventFile {
  readonly #path: string;
  readonly #onProblem: (error: unknown, dropped: number) => void;
  readonly #fileBytes: number;
  #queue: string[] = [];
  #dropped = 0;
  #failing = false;
  /** Whether the last write failed and may have left a partial line, as happens on a full disk. */
  #mayBeTorn = false;
  #bytes: number | undefined;
  #writing: Promise<void> | undefined;

  /** @param options.onProblem called once when writes begin to fail */
  constructor(options: {
    readonly path: string;
    readonly onProblem: (error: unknown, dropped: number) => void;
    readonly fileBytes?: number;
  }) {
    this.#path = options.path;
    this.#onProblem = options.onProblem;
    this.#fileBytes = options.fileBytes ?? fileBytes;
  }

  /** A torn line is lost, and the next entry starts on a new line. */
  end(): EventFileEnd {
    const text = readTail(this.#path);
    const isTorn = text !== "" && !text.endsWith("\n");
    if (isTorn) this.#queue.push("\n");
    const current = parse(text).events;
    const events = current.length > 0 ? current : parse(readTail(rotatedPath(this.#path))).events;
    const newest = events.at(-1);
    const isUnfinished =
      newest !== undefined && !events.some(({ code, life }) => code === "LIFE_ENDS" && life === newest.life);
    return { lastId: newest?.id ?? 0, lastAgentRun: newest?.life ?? 0, isTorn, isUnfinished };
  }

  read(): StoredEvents {
    // A file that could not be rotated, or that others wrote to, may be of any size, so read only its end.
    const files = [rotatedPath(this.#path), this.#path].map((path) => parse(readTail(path, 2 * this.#fileBytes)));
    return {
      events: files.flatMap(({ events }) => events),
      damaged: files.reduce((sum, { damaged }) => sum + damaged, 0),
    };
  }

  append(event: StoredEvent): void {
    if (this.#queue.length >= queuedMax) this.#dropped += 1;
    else this.#queue.push(`${checksummedLine(JSON.stringify(event))}\n`);
    this.#writing ??= this.#write();
  }

  async flush(): Promise<void> {
    await this.#writing;
  }

  /** Drains the queue with one write at a time. Entries queued during a write go into the next write. */
  async #write(): Promise<void> {
    // Yield first, so that the caller has assigned `#writing` before this method clears it.
    await undefined;
    while (this.#queue.length > 0) {
      const lines = this.#queue;
      this.#queue = [];
      try {
        await this.#append(lines.join(""));
        this.#failing = false;
      } catch (error) {
        this.#dropped += lines.length;
        this.#bytes = undefined;
        this.#mayBeTorn = true;
        if (!this.#failing) this.#onProblem(error, this.#dropped);
        this.#failing = true;
        break;
      }
    }
    this.#writing = undefined;
  }

  async #append(text: string): Promise<void> {
    this.#bytes ??= await sizeOf(this.#path);
    if (this.#bytes >= this.#fileBytes) {
      await rename(this.#path, rotatedPath(this.#path));
      this.#bytes = 0;
    }
    const data = this.#mayBeTorn ? `\n${text}` : text;
    await appendFile(this.#path, data, { mode: 0o600 });
    this.#mayBeTorn = false;
    this.#bytes += Buffer.byteLength(data);
  }
}

function rotatedPath(path: string): string {
  return `${path}.1`;
}

function parse(text: string): StoredEvents {
  const events: StoredEvent[] = [];
  let damaged = 0;
  for (const line of text.split("\n")) {
    const event = line === "" ? undefined : eventOf(readChecksummedLine(line));
    if (event !== undefined) events.push(event);
    else if (line !== "") damaged += 1;
  }
  return { events, damaged };
}

/** The checksum proves that an agent wrote the entry, so only fields that an older format lacks are checked. */
function eventOf(text: string | undefined): StoredEvent | undefined {
  if (text === undefined) return undefined;
  const value = JSON.parse(text) as Partial<StoredEvent>;
  const { id, life, at, level, code } = value;
  const isValid = [id, life].every(Number.isInteger) && [at, level, code].every((field) => typeof field === "string");
  return isValid ? withFieldsOfText(value as StoredEvent) : undefined;
}

/** Early releases stored a claim's epoch and a job's command only in the text. These patterns are their formats. */
function withFieldsOfText(event: StoredEvent): StoredEvent {
  const { code, text = "" } = event;
  const epoch = code === "CLAIMED" ? / claimed, epoch (\d+)$/.exec(text)?.[1] : undefined;
  const command = code === "JOB" ? /\bjob \w+, `berth (.*?)`/.exec(text)?.[1] : undefined;
  return { ...(epoch && { epoch: Number(epoch) }), ...(command && { command }), ...event };
}

function readTail(path: string, bytesMax: number = tailBytes): string {
  let file: number;
  try {
    file = openSync(path, "r");
  } catch {
    return "";
  }
  try {
    const { size } = fstatSync(file);
    const bytes = Buffer.alloc(Math.min(size, bytesMax));
    const read = readSync(file, bytes, 0, bytes.length, size - bytes.length);
    const text = bytes.subarray(0, read).toString("utf8");
    return size > bytesMax ? text.slice(text.indexOf("\n") + 1) : text;
  } finally {
    closeSync(file);
  }
}

async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return 0;
    throw error;
  }
}
