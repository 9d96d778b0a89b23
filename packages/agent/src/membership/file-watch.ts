import { statSync } from "node:fs";

/**
 * Detects that a file was replaced, by its inode, size and modification time. Polling once a second is cheaper than a
 * kernel watch and works on every file system. This process's own writes are detected too, so callers compare the
 * content.
 */
export class FileWatch {
  readonly #path: string;
  #seen = "";

  constructor(path: string) {
    this.#path = path;
  }

  /** Whether the file has changed since the previous call. The first call returns true. */
  hasChanged(): boolean {
    const now = stampOf(this.#path);
    const changed = now !== this.#seen;
    this.#seen = now;
    return changed;
  }
}

function stampOf(path: string): string {
  const found = statSync(path, { throwIfNoEntry: false, bigint: true });
  return found === undefined ? "absent" : `${found.ino} ${found.size} ${found.mtimeNs}`;
}
