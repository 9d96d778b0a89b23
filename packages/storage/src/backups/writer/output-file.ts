import { createHash } from "node:crypto";
import { closeSync, fdatasync, fsyncSync, openSync, writeSync } from "node:fs";
import { promisify } from "node:util";

/** A host must not hold much more than this for a slow storage, because its guests need the page cache too. */
const unsyncedBytesMax = 64 * 2 ** 20;

/** Appends to a new file, and takes the digest of all that it appends before the storage sees it. */
export class OutputFile {
  #end: number;
  readonly #descriptor: number;
  readonly #digest = createHash("sha256");
  #syncedEnd = 0;
  #syncing: Promise<void> = Promise.resolve();

  /** @param start the bytes before it are written by `finish` */
  constructor(path: string, start = 0) {
    this.#descriptor = openSync(path, "wx", 0o600);
    this.#end = start;
  }

  get end(): number {
    return this.#end;
  }

  append(bytes: Uint8Array): void {
    this.#digest.update(bytes);
    this.#write(bytes, this.#end);
    this.#end += bytes.length;
  }

  /** Lets the storage catch up while the next part is being prepared. Rejects if it has failed a write. */
  async throttle(): Promise<void> {
    if (this.#end - this.#syncedEnd < unsyncedBytesMax) return;
    await this.#syncing;
    this.#syncedEnd = this.#end;
    this.#syncing = promisify(fdatasync)(this.#descriptor);
    // The kernel reports a failed write only once, so the next call or `finish` must see this result.
    this.#syncing.catch(() => {});
  }

  /** @returns the SHA-256 of what was appended */
  async finish(head: Uint8Array = new Uint8Array()): Promise<string> {
    await this.#syncing;
    this.#write(head, 0);
    fsyncSync(this.#descriptor);
    closeSync(this.#descriptor);
    return this.#digest.digest("hex");
  }

  #write(bytes: Uint8Array, at: number): void {
    for (let done = 0; done < bytes.length; )
      done += writeSync(this.#descriptor, bytes, done, bytes.length - done, at + done);
  }
}
