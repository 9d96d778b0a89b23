/** Types what a page of the manual says on real hosts, and fails at the page's line where they answer otherwise. */
import { readFileSync } from "node:fs";
import { describe, it, vi } from "vitest";
import type { Said } from "../systemd-host.ts";
import { matchShown, placeholder } from "./shown-output.ts";
import { readTranscript, type Step, type TypedStep } from "./transcript.ts";

/** The hosts of a page. */
export interface Stage {
  /** Runs a line of shell as root. */
  run(host: string, command: string): Said | Promise<Said>;
  /** By the text of each `<!-- meanwhile: TEXT -->`. */
  readonly meanwhile?: Readonly<Record<string, () => unknown>>;
  /** How long "soon" may be. @default 90 s: a busy machine */
  readonly soonMs?: number;
}

/** One reader's way through one page. */
export class Replay {
  readonly #page: string;
  readonly #stage: Stage;
  readonly #words = new Map<string, string>();

  constructor(page: string, stage: Stage) {
    this.#page = page;
    this.#stage = stage;
  }

  /** @throws Error with the place in the page, and what was printed instead */
  async play(steps: readonly Step[]): Promise<void> {
    const { meanwhile = {}, soonMs: timeout = 90_000 } = this.#stage;
    for (const step of steps) {
      if (step.kind === "typed") {
        await (step.isRepeated ? vi.waitFor(() => this.#type(step), { timeout, interval: 500 }) : this.#type(step));
        continue;
      }
      const happen = meanwhile[step.what];
      if (happen === undefined) throw new Error(`${this.#page}:${step.line}: the test does not know "${step.what}"`);
      await happen();
    }
  }

  async #type({ line, host, command, shown, exitCode }: TypedStep): Promise<void> {
    const typed = command.replace(placeholder, (name) => this.#words.get(name) ?? name);
    const { status, output } = await this.#stage.run(host, typed);
    const words = status === exitCode ? matchShown(shown, output) : undefined;
    if (words === undefined) {
      const wanted = `the page says ${exitCode}, and\n${shown.join("\n")}`;
      throw new Error(
        `${this.#page}:${line}: ${host}# ${command}\nended with ${status}, and printed\n${output}\n${wanted}`,
      );
    }
    for (const [name, word] of words) this.#words.set(name, word);
  }
}

/**
 * Declares a test for each section of a page. Each goes on where the one before has left the hosts, so none runs after one that failed.
 *
 * @param page from the root of the checkout
 * @param problem why the hosts cannot be had on this machine
 */
export function replayPage(page: string, stage: Stage, problem?: string): void {
  const replay = new Replay(page, stage);
  let obstacle = problem;
  describe(page, () => {
    for (const { title, steps } of readTranscript(readFileSync(new URL(`../../../${page}`, import.meta.url), "utf8"))) {
      it(`"${title}" goes as it is written`, { timeout: 600_000 }, async (context) => {
        if (obstacle !== undefined) context.skip(obstacle);
        obstacle = `"${title}" has failed`;
        await replay.play(steps);
        obstacle = undefined;
      });
    }
  });
}
