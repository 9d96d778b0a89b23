import type { SimulationStatus, TimelineEntry } from "@berth/sandbox/simulation-status";
import type { Session } from "../core/session.ts";
import { overlapText, renderSimulation, timelineText } from "./simulation-view.ts";

export interface SimulationScreen {
  printEvent(line: TimelineEntry): void;
  show(status: SimulationStatus): void;
  close(): void;
}

export const refreshMs = 250;

export function openScreen(session: Session, footer: string): SimulationScreen {
  return session.terminal.stdout.isTerminal ? new LiveScreen(session, footer) : new PlainScreen(session);
}

const control = "\u001b[";
/** Switches to the alternate screen and hides the cursor, so that the terminal's content can be restored afterwards. */
const enter = `${control}?1049h${control}?25l`;
const leave = `${control}?25h${control}?1049l`;

class LiveScreen implements SimulationScreen {
  readonly #session: Session;
  readonly #footer: string;
  #open = true;

  constructor(session: Session, footer: string) {
    this.#session = session;
    this.#footer = footer;
    session.terminal.stdout.write(enter);
  }

  printEvent(): void {
    // The live view already includes the timeline.
  }

  show(status: SimulationStatus): void {
    const { stdout } = this.#session.terminal;
    const { paint } = this.#session;
    const rows = process.stdout.rows ?? 30;
    const timelineLines = Math.max(3, rows - status.hosts.length - 12);
    const text = renderSimulation(status, { paint, degraded: true, columns: stdout.columns ?? 100, timelineLines });
    const lines = `${text}\n${paint("dim", this.#footer)}`.split("\n").map((line) => `${line}${control}K`);
    stdout.write(`${control}H${lines.join("\n")}${control}J`);
  }

  close(): void {
    if (this.#open) this.#session.terminal.stdout.write(leave);
    this.#open = false;
  }
}

class PlainScreen implements SimulationScreen {
  readonly #session: Session;
  #overlapMs = 0;

  constructor(session: Session) {
    this.#session = session;
  }

  printEvent(line: TimelineEntry): void {
    if (line.weight !== "detail") this.#session.data(`${timelineText(line, this.#session.paint)}\n`);
  }

  /** Prints only when the measured overlap grows, which means split brain. */
  show({ overlap }: SimulationStatus): void {
    if (overlap.totalMs > this.#overlapMs) this.#session.data(`${overlapText(overlap, this.#session.paint)}\n`);
    this.#overlapMs = Math.max(this.#overlapMs, overlap.totalMs);
  }

  close(): void {
    // There is no terminal state to restore.
  }
}
