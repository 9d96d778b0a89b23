/** Runs the commands of a manual page on real hosts, and fails at the first line whose output differs from the page. */
import { readFileSync } from "node:fs";
import { describe, it, vi } from "vitest";
import type { Said } from "../systemd-host.ts";
import { matchShown, placeholder } from "./shown-output.ts";
import { readTranscript, type Step, type TypedStep } from "./transcript.ts";

export interface Stage {
  /** Runs a shell command as root. */
  run(host: string, command: string): Said | Promise<Said>;
  /** Handlers keyed by the text of each `<!-- meanwhile: TEXT -->`. */
  readonly meanwhile?: Readonly<Record<string, () => unknown>>;
  /** Timeout for commands marked `# soon`. @default 90 s, to allow for a busy machine */
  readonly soonMs?: number;
  /** Timeout for all commands of a section. @default 10 minutes */
  readonly sectionMs?: number;
}

export class Replay {
  readonly #page: string;
  readonly #stage: Stage;
  readonly #captures = new Map<string, string>();

  constructor(page: string, stage: Stage) {
    this.#page = page;
    this.#stage = stage;
  }

  /** @throws Error with the line in the page and the actual output */
  async play(steps: readonly Step[]): Promise<void> {
    const { meanwhile = {}, soonMs: timeout = 90_000 } = this.#stage;
    for (const step of steps) {
      if (step.kind === "typed") {
        await (step.isRepeated ? vi.waitFor(() => this.#type(step), { timeout, interval: 500 }) : this.#type(step));
        continue;
      }
      const handler = meanwhile[step.what];
      if (handler === undefined) throw new Error(`${this.#page}:${step.line}: the test does not know "${step.what}"`);
      await handler();
    }
  }

  async #type({ line, host, command, shown, exitCode }: TypedStep): Promise<void> {
    const typed = command.replace(placeholder, (name) => this.#captures.get(name) ?? name);
    const { status, output } = await this.#stage.run(host, typed);
    const captures = status === exitCode ? matchShown(shown, output) : undefined;
    if (captures === undefined) {
      const wanted = `the page expects exit code ${exitCode} and the output\n${shown.join("\n")}`;
      throw new Error(
        `${this.#page}:${line}: ${host}# ${command}\nended with ${status}, and printed\n${output}\n${wanted}`,
      );
    }
    for (const [name, word] of captures) this.#captures.set(name, word);
  }
}

/**
 * Declares a test for each section of a page. Each test continues from the state that the previous one left, so all
 * tests after a failure are skipped.
 *
 * @param page path relative to the root of the checkout
 * @param problem why the hosts are unavailable on this machine, if they are
 */
export function replayPage(page: string, stage: Stage, problem?: string): void {
  const replay = new Replay(page, stage);
  let skipReason = problem;
  describe(page, () => {
    for (const { title, steps } of readTranscript(readFileSync(new URL(`../../../${page}`, import.meta.url), "utf8"))) {
      it(`"${title}" works as documented`, { timeout: stage.sectionMs ?? 600_000 }, async (context) => {
        if (skipReason !== undefined) context.skip(skipReason);
        skipReason = `"${title}" has failed`;
        await replay.play(steps);
        skipReason = undefined;
      });
    }
  });
}
