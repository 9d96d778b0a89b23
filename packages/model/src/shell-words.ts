/** Names in commands that a message suggests: pasted into a shell, each arrives as one argument and never as an option. */

export function shellWord(text: string): string {
  return /^[\p{L}\p{N}_@%+=:,./-]+$/u.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

/** The last arguments of another program's command. */
export function operands(...names: readonly string[]): string {
  return [...(names.some((name) => name.startsWith("-")) ? ["--"] : []), ...names.map(shellWord)].join(" ");
}

/** A guest's name for `berth` or a fence command, where options may follow and `--` is thus no help. */
export function guestArgument(name: string): string {
  return name.startsWith("-") ? `guest/${name}` : name;
}

export function guestWord(name: string): string {
  return shellWord(guestArgument(name));
}
