import { hostname } from "node:os";
import type { Command } from "commander";
import { type Color, type ColorMode, type Painter, painter, wantsColor } from "../output/color.ts";
import { type ListOptions, type ListView, type OutputFormat, renderList } from "../output/list-view.ts";
import { printableLines } from "../output/printable.ts";
import { type Column, renderTable } from "../output/table.ts";
import { type ExitCode, exitCodes } from "./exit-code.ts";
import type { Terminal, TextSink } from "./terminal.ts";

export interface OutputChoice {
  readonly output: OutputFormat;
  readonly headers: boolean;
}

export type ListRest = Partial<Pick<ListOptions, "unreachable" | "extra" | "asSeenBy">>;

export interface SessionDependencies {
  readonly terminal: Terminal;
  /** Runs another command line in this process, on the same terminal. */
  readonly run: (argv: readonly string[]) => Promise<ExitCode>;
  /** Builds the program with all subcommands loaded, for completion scripts. */
  readonly wholeProgram: () => Promise<Command>;
}

export class Session {
  readonly terminal: Terminal;
  readonly run: SessionDependencies["run"];
  readonly wholeProgram: SessionDependencies["wholeProgram"];
  readonly host: string = hostname();
  exitCode: ExitCode = exitCodes.fine;
  private colorMode: ColorMode = "auto";

  constructor(deps: SessionDependencies) {
    this.terminal = deps.terminal;
    this.run = deps.run;
    this.wholeProgram = deps.wholeProgram;
  }

  useOptionsOf(command: Command): void {
    const { color } = command.optsWithGlobals<{ color?: ColorMode }>();
    this.colorMode = color ?? "auto";
  }

  get paint(): Painter {
    return painter(this.wantsColorOn(this.terminal.stdout));
  }

  /** Maximum table width in characters; undefined if stdout is not a terminal. */
  get maxWidth(): number | undefined {
    const { isTerminal, columns } = this.terminal.stdout;
    return isTerminal ? columns || 100 : undefined;
  }

  /** Writes to stdout. The caller's renderer must already have escaped untrusted strings. */
  data(text: string): void {
    if (text !== "") this.terminal.stdout.write(text);
  }

  /** Writes a note, warning or error to stderr. Control characters are escaped before color is applied. */
  note(text: string, color?: Color): void {
    this.terminal.stderr.write(`${painter(this.wantsColorOn(this.terminal.stderr))(color, printableLines(text))}\n`);
  }

  async list<T>(view: ListView<T>, items: readonly T[], choice: OutputChoice, rest: ListRest = {}): Promise<void> {
    this.data(await this.render(view, items, choice, rest));
  }

  async render<T>(view: ListView<T>, items: readonly T[], choice: OutputChoice, rest: ListRest = {}): Promise<string> {
    const { output: format, headers } = choice;
    return await renderList(view, items, {
      format,
      headers,
      paint: this.paint,
      maxWidth: this.maxWidth,
      asSeenBy: this.host,
      ...rest,
    });
  }

  /** Writes rows as a table only, for commands whose JSON output has a different shape. */
  table<T>(columns: readonly Column<T>[], rows: readonly T[], { output, headers }: OutputChoice): void {
    this.data(
      renderTable(columns, rows, { wide: output === "wide", headers, paint: this.paint, maxWidth: this.maxWidth }),
    );
  }

  private wantsColorOn(sink: TextSink): boolean {
    return wantsColor({
      mode: this.colorMode,
      noColor: this.terminal.environment.NO_COLOR,
      term: this.terminal.environment.TERM,
      isTerminal: sink.isTerminal,
    });
  }
}
