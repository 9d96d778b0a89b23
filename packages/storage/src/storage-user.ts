/** An NFS server with `root_squash` gives root no rights, so the tools for such a directory run as QEMU's user. */

export interface StorageUser {
  readonly uid: number;
  readonly gid: number;
}

type Command = readonly [string, ...string[]];

const users = new Map<string, StorageUser>();

export function setStorageUser(directory: string, user: StorageUser): void {
  users.set(directory, user);
}

export function hasStorageUsers(): boolean {
  return users.size > 0;
}

/** Returns the command unchanged unless one of its arguments is in such a directory. */
export function asStorageUser(command: Command): Command {
  for (const [directory, user] of users)
    if (command[0] !== "setpriv" && command.some((word) => isIn(directory, word))) return asUser(user, command);
  return command;
}

/** qemu-img also takes an image's name as JSON. */
function isIn(directory: string, word: string): boolean {
  const prefix = `${directory}/`;
  return word.startsWith("json:") ? word.includes(JSON.stringify(prefix).slice(0, -1)) : `${word}/`.startsWith(prefix);
}

/** The tool can still read local files, such as an image that only root may read. */
export function asUser({ uid, gid }: StorageUser, command: Command): Command {
  const reading = ["--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"];
  return ["setpriv", `--reuid=${uid}`, `--regid=${gid}`, "--clear-groups", ...reading, ...command];
}
