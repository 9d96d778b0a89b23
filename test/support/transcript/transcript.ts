/**
 * Parses the commands in a manual page. Only `console` code blocks are read:
 *
 * - `h1# berth get guests` is a command on h1. The lines after it are its expected output (`shown-output.ts`); without
 *   them, any output matches.
 * - A trailing `# soon` retries the command until its output matches.
 * - A trailing `# exit code 6` sets the expected exit code, which is otherwise 0.
 *
 * A command continues after a backslash and to the end of a here-document. Between blocks, `<!-- meanwhile: TEXT -->`
 * names an external event, such as a fire.
 */

export interface TypedStep {
  readonly kind: "typed";
  /** Line number in the page, starting at 1. */
  readonly line: number;
  readonly host: string;
  readonly command: string;
  readonly shown: readonly string[];
  readonly exitCode: number;
  readonly isRepeated: boolean;
}

export type Step = TypedStep | { readonly kind: "meanwhile"; readonly line: number; readonly what: string };

/** The steps below one heading. */
export interface Section {
  readonly title: string;
  readonly steps: readonly Step[];
}

const prompt = /^([a-z][\w-]*)# +(.*)$/;

/** Omits sections without steps. @throws Error for a block that is unterminated or starts with no command */
export function readTranscript(markdown: string): readonly Section[] {
  const lines = markdown.split("\n");
  const sections = [{ title: "", steps: [] as Step[] }];
  for (let at = 0; at < lines.length; at += 1) {
    const text = lines[at] ?? "";
    const what = /^<!-- meanwhile: (.*) -->$/.exec(text)?.[1];
    if (what !== undefined) sections.at(-1)?.steps.push({ kind: "meanwhile", line: at + 1, what });
    if (/^#+ /.test(text)) sections.push({ title: text.replace(/^#+ /, ""), steps: [] });
    if (!text.startsWith("```")) continue;
    const end = lines.indexOf("```", at + 1);
    if (end < 0) throw new Error(`line ${at + 1}: this block does not end`);
    if (text === "```console") sections.at(-1)?.steps.push(...typedSteps(lines.slice(at + 1, end), at + 2));
    at = end;
  }
  return sections.filter(({ steps }) => steps.length > 0);
}

function typedSteps(block: readonly string[], line: number): readonly TypedStep[] {
  if (block.length === 0) return [];
  const [, host, first] = prompt.exec(block[0] ?? "") ?? [];
  if (host === undefined || first === undefined) throw new Error(`line ${line}: a command begins with "HOST# "`);
  const typed = commandLength(block);
  if (typed === 0) throw new Error(`line ${line}: this command does not end`);
  const next = block.findIndex((text, index) => index >= typed && prompt.test(text));
  const end = next < 0 ? block.length : next;
  const command = [first, ...block.slice(1, typed)].join("\n");
  const remark = / # (.*)$/.exec(command)?.[1] ?? "";
  const exitCode = Number(/\bexit code (\d+)/.exec(remark)?.[1] ?? 0);
  const step = { line, host, command, shown: block.slice(typed, end), exitCode, isRepeated: /\bsoon\b/.test(remark) };
  return [{ kind: "typed", ...step }, ...typedSteps(block.slice(end), line + end)];
}

/** Returns the number of lines in the first command, or 0 if the command is unterminated. */
function commandLength(block: readonly string[]): number {
  const terminator = /(?<!<)<< ?'?(\w+)/.exec(block[0] ?? "")?.[1];
  return 1 + block.findIndex((text) => (terminator === undefined ? !text.endsWith("\\") : text === terminator));
}
