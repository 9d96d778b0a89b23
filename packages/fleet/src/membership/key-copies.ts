/** The record of known backups of the fleet key. Losing the last copy would freeze the membership permanently. */
import { join } from "node:path";
import type { MemberDocument } from "@berth/p2p/member-document";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { z } from "zod";
import { FileWatch } from "./file-watch.ts";
import { writeJson } from "./fleet-files.ts";
import { fleetKeyFile, loadFleetKey } from "./fleet-key.ts";

const copiesSchema = z.object({
  format: z.literal(1),
  copies: z.array(z.object({ fleetKey: z.string(), at: z.string(), where: z.string() })).max(1_000),
});

export interface KeyCopy {
  /** The public key. A rotation makes copies of earlier keys useless. */
  readonly fleetKey: string;
  /** Time of the export or import (RFC 3339). */
  readonly at: string;
  /** Path of the exported file, or `elsewhere` for an imported key. */
  readonly where: string;
}

export function keyCopiesPath(stateDir: string): string {
  return join(stateDir, "fleet-key-copies.json");
}

export function readKeyCopies(stateDir: string): readonly KeyCopy[] {
  try {
    return copiesSchema.parse(JSON.parse(readUtf8(keyCopiesPath(stateDir), "state"))).copies;
  } catch {
    return [];
  }
}

/** Records a copy and drops the records of older keys. File system errors propagate. */
export function recordKeyCopy(stateDir: string, copy: KeyCopy): void {
  const others = readKeyCopies(stateDir).filter(
    ({ fleetKey, where }) => fleetKey === copy.fleetKey && where !== copy.where,
  );
  writeJson(keyCopiesPath(stateDir), { format: 1, copies: [...others, copy].slice(-1_000) });
}

export interface KeySituation {
  readonly members: Pick<MemberDocument, "members" | "fleetKey">;
  readonly isHere: boolean;
  readonly copies: readonly Pick<KeyCopy, "fleetKey">[];
}

/** A fleet of one host gets no warning, because losing its disk loses the whole fleet anyway. */
export function fleetKeyWarning({ members, isHere, copies }: KeySituation): string | undefined {
  if (!isHere || members.members.length < 2) return undefined;
  if (copies.some(({ fleetKey }) => fleetKey === members.fleetKey)) return undefined;
  return (
    "the fleet key is on this disk only, and without it no host can join or be removed: " +
    "back it up here with `berth fleet key export FILE`, and store the file elsewhere"
  );
}

export class KeyCopyWatch {
  readonly #stateDir: string;
  readonly #watch: FileWatch;
  #keyWatch: FileWatch;
  #publicKey: string | undefined;
  #copies: readonly KeyCopy[] = [];

  constructor(stateDir: string) {
    this.#stateDir = stateDir;
    this.#watch = new FileWatch(keyCopiesPath(stateDir));
    this.#keyWatch = new FileWatch(join(stateDir, fleetKeyFile));
  }

  /** Whether this host can sign the member list. False for a key that is unreadable or was rotated on another host. */
  holdsKey({ fleetKey }: MemberDocument): boolean {
    try {
      if (this.#keyWatch.hasChanged()) this.#publicKey = loadFleetKey(this.#stateDir)?.publicKey;
    } catch {
      this.#publicKey = undefined;
      // Reset the watch so that the next call reads again: it would not detect a fix by chmod.
      this.#keyWatch = new FileWatch(join(this.#stateDir, fleetKeyFile));
    }
    return this.#publicKey === fleetKey;
  }

  warning(members: MemberDocument): string | undefined {
    if (this.#watch.hasChanged()) this.#copies = readKeyCopies(this.#stateDir);
    return fleetKeyWarning({ members, isHere: this.holdsKey(members), copies: this.#copies });
  }
}
