import { monotonicMs } from "@berth/drivers/embedded/index";
import type { AgentEvent } from "./agent-watch.ts";
import type { Recorded } from "./recorder.ts";
import type { TimelineEntry } from "./simulation-status.ts";

const linesMax = 2_000;

/** Agent events that are omitted, because the execution logs or the command itself record them more precisely. */
const redundantCodes: ReadonlySet<string> = new Set(["GUEST_STARTED", "GUEST_RESUMED", "OPERATOR"]);

export class Timeline {
  readonly #beganMs = monotonicMs();
  readonly #wallOffsetMs = Date.now() - monotonicMs();
  readonly #listener: (line: TimelineEntry) => void;
  readonly #lines: TimelineEntry[] = [];
  readonly #seenRuns = new Set<string>();

  constructor(deps: { readonly onLine: (line: TimelineEntry) => void }) {
    this.#listener = deps.onLine;
  }

  get upMs(): number {
    return monotonicMs() - this.#beganMs;
  }

  get lines(): readonly TimelineEntry[] {
    return this.#lines.toSorted((left, right) => left.atMs - right.atMs);
  }

  command(text: string): void {
    this.#add({ atMs: this.upMs, who: "you", text, weight: "cause" });
  }

  notice(who: string, text: string, weight: TimelineEntry["weight"] = "alarm"): void {
    this.#add({ atMs: this.upMs, who, text, weight });
  }

  recorded(entry: Recorded, powered: boolean): void {
    const { host, guest, ms } = entry;
    this.#add({
      atMs: ms - this.#beganMs,
      who: host,
      text: `${guest} ${this.#describe(entry, powered)}`,
      weight: "effect",
    });
  }

  agentEvent(host: string, { at, level, code, text, guest }: AgentEvent): void {
    if (redundantCodes.has(code)) return;
    const atMs = Date.parse(at) - this.#wallOffsetMs - this.#beganMs;
    const about = guest === undefined || text.includes(guest) ? text : `${guest}: ${text}`;
    const weight = level === "alarm" ? "alarm" : "detail";
    this.#add({ atMs, who: host, text: `${about} [${code}]`, weight });
  }

  #describe({ run, change }: Recorded, powered: boolean): string {
    switch (change) {
      case "executes": {
        const before = this.#seenRuns.has(run);
        this.#seenRuns.add(run);
        return before ? "resumed" : "runs here now";
      }
      case "suspended":
        return "paused";
      case "stopped":
        return powered ? "is off here" : "stopped by the power cut";
      case "killed":
        return "killed by the dead-man";
    }
  }

  #add(line: TimelineEntry): void {
    this.#lines.push(line);
    if (this.#lines.length > linesMax) this.#lines.shift();
    this.#listener(line);
  }
}
