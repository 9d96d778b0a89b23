/** Whether the fleet key is anywhere but on this disk: with the last copy the membership would be frozen for good. */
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
  /** Public part: after a rotation the copies of before are worth nothing. */
  readonly fleetKey: string;
  /** RFC 3339. */
  readonly at: string;
  /** The file that was written, or `elsewhere` for a key that came from one. */
  readonly where: string;
}

export function keyCopiesPath(stateDir: string): string {
  return join(stateDir, "fleet-key-copies.json");
}

/** Copies that are known here. What cannot be read counts as none: the worst of that is a warning too many. */
export function readKeyCopies(stateDir: string): readonly KeyCopy[] {
  try {
    return copiesSchema.parse(JSON.parse(readUtf8(keyCopiesPath(stateDir), "state"))).copies;
  } catch {
    return [];
  }
}

/** Writes one down; those of older keys are dropped. Throws what the file system throws. */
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

/** What a person should do about the key; undefined where it is elsewhere too. A host alone would lose its fleet with its key. */
export function fleetKeyTrouble({ members, isHere, copies }: KeySituation): string | undefined {
  if (!isHere || members.members.length < 2) return undefined;
  if (copies.some(({ fleetKey }) => fleetKey === members.fleetKey)) return undefined;
  return (
    "the fleet key is on this disk only, and without it no host can join or be removed: " +
    "back it up here with `berth fleet key export FILE`, and store the file elsewhere"
  );
}

/** The same for a running agent, which asks each second: files are read only when they have changed. */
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

  /** False also for a key that was rotated elsewhere, or that cannot be read: neither can sign. */
  holdsKey({ fleetKey }: MemberDocument): boolean {
    try {
      if (this.#keyWatch.hasChanged()) this.#publicKey = loadFleetKey(this.#stateDir)?.publicKey;
    } catch {
      this.#publicKey = undefined;
      // A repair by chmod is no change to the watch.
      this.#keyWatch = new FileWatch(join(this.#stateDir, fleetKeyFile));
    }
    return this.#publicKey === fleetKey;
  }

  /** @returns as {@link fleetKeyTrouble} */
  trouble(members: MemberDocument): string | undefined {
    if (this.#watch.hasChanged()) this.#copies = readKeyCopies(this.#stateDir);
    return fleetKeyTrouble({ members, isHere: this.holdsKey(members), copies: this.#copies });
  }
}
