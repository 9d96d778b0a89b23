import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { Session } from "../../packages/cli/src/core/session.ts";
import { outputTerminal } from "../../packages/cli/src/core/terminal.ts";
import { buildProgram } from "../../packages/cli/src/program.ts";

type Command = Awaited<ReturnType<typeof buildProgram>>;

const root = join(import.meta.dirname, "../..");
const files = globSync(["*.md", "docs/**/*.md", "packages/*/src/**/*.ts", "deploy/**/*.{sh,yaml,yml,service}"], {
  cwd: root,
});

/** Matches a command after `berth` or at the start of a code span, up to the end of its sentence, cell or command. */
const commandLine = /(?:\bberth"? |`(?:berth )?)([a-z][a-z-]* (?:\$\{[^}]*\}|(?! {2}|[.,:] )[^`|;&#()\n])*)/g;

function unknownOptions(program: Command, line: string): readonly string[] {
  const words = line.split(" ");
  let command = program;
  for (const word of words) {
    const inner = command.commands.find((one) => one.name() === word);
    if (inner === undefined) break;
    command = inner;
  }
  if (command === program) return [];
  const known = ["--help", ...[...program.options, ...command.options].map(({ long }) => long)];
  return (line.match(/(?<![\w-])--[a-z][a-z-]*/g) ?? []).filter((option) => !known.includes(option));
}

it("the manual, messages and scripts mention only options that exist for their command", async () => {
  const wholeProgram = (): Promise<Command> => buildProgram(session, () => true);
  const session = new Session({ terminal: outputTerminal(), run: async () => 0, wholeProgram });
  const program = await wholeProgram();
  expect(unknownOptions(program, "keys revoke h1 --reason lost --force")).toEqual(["--force"]);
  const wrong = files.flatMap((file) =>
    [...readFileSync(join(root, file), "utf8").matchAll(commandLine)].flatMap(([, line = ""]) =>
      unknownOptions(program, line).map((option) => `${file}: ${option} in "${line}"`),
    ),
  );
  expect(wrong).toEqual([]);
}, 30_000);
