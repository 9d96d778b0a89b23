/** The simulator never reads the log, so a run without one takes the same course, as the trace hash confirms. */
export interface LogLine {
  readonly atMs: number;
  /** The host on which the event happened, or `fleet` for the network and for operators. */
  readonly where: string;
  readonly text: string;
}

export class SimulationLog {
  readonly lines: LogLine[] = [];
  readonly #limit: number;

  /** @param limit how many of the latest lines are kept */
  constructor(limit = Number.POSITIVE_INFINITY) {
    this.#limit = limit;
  }

  add(atMs: number, where: string, text: string): void {
    this.lines.push({ atMs, where, text });
    if (this.lines.length > this.#limit * 2) this.lines.splice(0, this.#limit);
  }

  render(): string {
    return this.lines.map(renderLine).join("\n");
  }
}

export function renderLine(line: LogLine): string {
  return `${(line.atMs / 1000).toFixed(3).padStart(9)} s  ${line.where.padEnd(5)}  ${line.text}`;
}
