import type { Command } from "commander";
import { anyFile, completionScripts, type Shell, shells } from "../completion/completion-script.ts";
import { type Candidate, type NamedKind, nextWord } from "../completion/next-word.ts";
import { connect } from "../core/agent-session.ts";
import { choiceArgument } from "../core/options.ts";
import type { Session } from "../core/session.ts";
import { printable } from "../output/printable.ts";

export function define(command: Command, session: Session): void {
  command
    .addArgument(choiceArgument("<shell>", "the shell to generate the script for", shells))
    .argument("[word...]", "used by the script, after `--`: the command line to complete")
    .addHelpText("after", help)
    .action(async (shell: Shell, words: string[]) => {
      session.data(words.length === 0 ? completionScripts[shell] : await offerLines(words, session));
    });
}

async function offerLines(words: readonly string[], session: Session): Promise<string> {
  const current = words.at(-1) ?? "";
  const next = nextWord(await session.wholeProgram(), words.slice(0, -1), current);
  if (next.is === "file") return `${anyFile}\n`;
  const offers =
    next.is === "one of"
      ? next.offers
      : (await Promise.all(next.kinds.map((kind) => namesOf(kind, next.prefixed, session)))).flat();
  return offers
    .filter(({ word }) => word.startsWith(current))
    .map(({ word, summary }) => `${printable(word)}${summary ? `\t${summary}` : ""}\n`)
    .join("");
}

/** Returns no names if the agent is unreachable, because tab completion must not print errors. */
async function namesOf(kind: NamedKind, prefixed: boolean, session: Session): Promise<readonly Candidate[]> {
  const list = await connect({}, session)
    .then((client) => client.list(`${kind}s`))
    .catch(() => undefined);
  const names = new Set(list?.items.map(({ name }) => name));
  return [...names].map((name) => ({ word: prefixed ? `${kind}/${name}` : name }));
}

const help = `
Load it in the current shell, or from its start-up file:
  bash   source <(berth completion bash)
  zsh    source <(berth completion zsh)
  fish   berth completion fish | source
`;
