import type { Command } from "commander";

export interface ProgramWords {
  /** The program with its arguments. */
  readonly words: readonly string[];
  /** Berth's options that follow the program's name, and that the program does not get. */
  readonly withheld: readonly string[];
}

/**
 * Separates the program from Berth's options, which keep their meaning up to `--`. A `-y` between the program's words
 * is also passed on. One at the end is not, because scripts put it there for programs that have no such option.
 * @param typed the arguments that Commander has accepted for `command`
 */
export function programWords(typed: readonly string[], command: Command): ProgramWords {
  const end = typed.findIndex((word, at) => word === "--" && !takesValue(typed[at - 1] ?? "", command));
  const [mixed, literal] = end < 0 ? [typed, []] : [typed.slice(0, end), typed.slice(end + 1)];
  const own = mixed.filter((_, at) => !takesValue(mixed[at - 1] ?? "", command));
  const isOption = (word: string) => /^-[-a-z]/i.test(word);
  const first = own.findIndex((word) => !isOption(word));
  const fromProgram = first < 0 ? [] : own.slice(first);
  const last = fromProgram.findLastIndex((word) => !isOption(word));
  const isPassed = (word: string, at: number) => !isOption(word) || (word === "-y" && at < last);
  return {
    words: [...fromProgram.filter(isPassed), ...literal],
    withheld: fromProgram.filter((word, at) => !isPassed(word, at)).map((word) => word.replace(/=.*/s, "")),
  };
}

/** Whether the next word is this option's value. In a group such as `-yo`, only the last letter can take it. */
function takesValue(word: string, { options }: Command): boolean {
  const flags = /^-\w+$/.test(word) ? [...word.slice(1)].map((letter) => `-${letter}`) : [word];
  const needsValue = (flag: string) =>
    options.some(({ required, short, long }) => required && [short, long].includes(flag));
  return flags.findIndex(needsValue) === flags.length - 1;
}
