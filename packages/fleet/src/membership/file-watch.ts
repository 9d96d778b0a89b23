import { readdirSync, statSync } from "node:fs";

/** Polling is cheaper than a kernel watch and works on every file system. It also detects this process's own writes. */
export class FileWatch {
  readonly #path: string;
  #seen = "";

  constructor(path: string) {
    this.#path = path;
  }

  hasChanged(): boolean {
    const now = stampOf(this.#path);
    const changed = now !== this.#seen;
    this.#seen = now;
    return changed;
  }
}

function stampOf(path: string): string {
  const found = statSync(path, { throwIfNoEntry: false, bigint: true });
  if (found === undefined) return "absent";
  // A directory keeps its inode, and a file can be created and renamed in it within one tick of the timestamps.
  return `${found.ino} ${found.size} ${found.mtimeNs} ${found.isDirectory() ? namesIn(path) : ""}`;
}

/** An error in a tick would end the agent. The stamp changes again once the directory can be listed. */
function namesIn(directory: string): string {
  try {
    return readdirSync(directory).join(" ");
  } catch {
    return "/unreadable";
  }
}
