import { statSync } from "node:fs";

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
  return found === undefined ? "absent" : `${found.ino} ${found.size} ${found.mtimeNs}`;
}
