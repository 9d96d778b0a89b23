/** Shell quoting for the commands that messages suggest. */

export function shellWord(text: string): string {
  return /^[\p{L}\p{N}_@%+=:,./-]+$/u.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

/** Formats the trailing operands of another program's command, with `--` first if a name looks like an option. */
export function operands(...names: readonly string[]): string {
  return [...(names.some((name) => name.startsWith("-")) ? ["--"] : []), ...names.map(shellWord)].join(" ");
}

/** Keeps `berth` or a fence command from parsing the name as an option. `--` cannot be used, as options may follow. */
export function guestArgument(name: string): string {
  return name.startsWith("-") ? `guest/${name}` : name;
}

export function guestWord(name: string): string {
  return shellWord(guestArgument(name));
}
