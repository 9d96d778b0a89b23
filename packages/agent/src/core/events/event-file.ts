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
  /** Increments within a run of the agent, and continues from a higher number in the next. */
  readonly id: number;
  /** The agent's run: increments at each start, as far back as the log goes. */
  readonly life: number;
  /** RFC 3339. */
  readonly at: string;
}

/** Bytes of one file before another is begun. @default 1 MiB: about 5,000 entries, read within some 10 ms when an operator asks */
const fileBytes = 1_048_576;
/** Lines that wait for a disk that does not write; more are dropped and counted. */
const waitingMax = 2_000;
/** Read at startup to find the newest entry. */
const tailBytes = 65_536;

/** A stored entry, with boot time, which unlike the wall clock cannot be set. */
export interface KeptEvent extends AgentEvent {
  /** The kernel's boot id. */
  readonly boot: string;
  /** Boot time when it was written, ms. */
  readonly bootMs: number;
}

export interface KeptEvents {
  readonly events: readonly KeptEvent[];
  /** Lines with a wrong checksum. */
  readonly damaged: number;
}

export interface EventFileEnd {
  /** 0 where there is none. */
  readonly lastId: number;
  readonly lastLife: number;
  /** The file ends within a line: the machine went down while it was written. */
  readonly isTorn: boolean;
}

export class EventFile {
  readonly #path: string;
  readonly #onProblem: (error: unknown, dropped: number) => void;
  readonly #fileBytes: number;
  #waiting: string[] = [];
  #dropped = 0;
  #failing = false;
  /** The last write failed, perhaps within a line: a disk that is full takes what it can. */
  #mayBeTorn = false;
  #bytes: number | undefined;
  #writing: Promise<void> | undefined;

  /** @param components.onProblem called once when writing begins to fail */
  constructor(components: {
    readonly path: string;
    readonly onProblem: (error: unknown, dropped: number) => void;
    readonly fileBytes?: number;
  }) {
    this.#path = components.path;
    this.#onProblem = components.onProblem;
    this.#fileBytes = components.fileBytes ?? fileBytes;
  }

  /** How the newest file ends. A torn line is lost; the next entry starts a new line. */
  end(): EventFileEnd {
    const text = readTail(this.#path);
    const isTorn = text !== "" && !text.endsWith("\n");
    if (isTorn) this.#waiting.push("\n");
    const newest = parse(text).events.at(-1) ?? parse(readTail(older(this.#path))).events.at(-1);
    return { lastId: newest?.id ?? 0, lastLife: newest?.life ?? 0, isTorn };
  }

  /** What is kept, oldest first, and no more than twice what the files should hold. Reads the disk. */
  read(): KeptEvents {
    // A file that could not be rotated, or that others wrote to, may be of any size, so read only its end.
    const files = [older(this.#path), this.#path].map((path) => parse(readTail(path, 2 * this.#fileBytes)));
    return {
      events: files.flatMap(({ events }) => events),
      damaged: files.reduce((sum, { damaged }) => sum + damaged, 0),
    };
  }

  /** Adds an entry; returns at once. */
  append(event: KeptEvent): void {
    if (this.#waiting.length >= waitingMax) this.#dropped += 1;
    else this.#waiting.push(`${checksummedLine(JSON.stringify(event))}\n`);
    this.#writing ??= this.#write();
  }

  /** Resolves when everything that was added is written, or could not be. */
  async flush(): Promise<void> {
    await this.#writing;
  }

  /** One write at a time. Entries added meanwhile go into the next round; later ones start a new drain. */
  async #write(): Promise<void> {
    // The first round begins later, so that `#writing` is set when the last one unsets it.
    await undefined;
    while (this.#waiting.length > 0) {
      const lines = this.#waiting;
      this.#waiting = [];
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
      await rename(this.#path, older(this.#path));
      this.#bytes = 0;
    }
    const whole = this.#mayBeTorn ? `\n${text}` : text;
    await appendFile(this.#path, whole, { mode: 0o600 });
    this.#mayBeTorn = false;
    this.#bytes += Buffer.byteLength(whole);
  }
}

function older(path: string): string {
  return `${path}.1`;
}

/** The valid lines. A partial first line, as in a tail, is skipped and does not count as damage. */
function parse(text: string): KeptEvents {
  const events: KeptEvent[] = [];
  let damaged = 0;
  for (const line of text.split("\n")) {
    const event = line === "" ? undefined : eventOf(readChecksummedLine(line));
    if (event !== undefined) events.push(event);
    else if (line !== "") damaged += 1;
  }
  return { events, damaged };
}

/** The checksum proves that an agent wrote it, so only fields that an older layout lacks are checked. */
function eventOf(text: string | undefined): KeptEvent | undefined {
  if (text === undefined) return undefined;
  const value = JSON.parse(text) as Partial<KeptEvent>;
  const { id, life, at, level, code } = value;
  const isWhole = [id, life].every(Number.isInteger) && [at, level, code].every((one) => typeof one === "string");
  return isWhole ? (value as KeptEvent) : undefined;
}

/** The last lines of a file; a line that they begin within is left out. */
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
