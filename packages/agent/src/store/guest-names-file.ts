/**
 * A small file of guest names for processes that cannot query the agent. It has one checksummed line and is replaced
 * atomically.
 */
import type { GuestId } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readUtf8 } from "@berth/runtime/state/read-file";

/** The result of reading the file. `absent` means that it was never written. */
export type GuestNamesReading =
  | { readonly kind: "known"; readonly guests: readonly GuestId[] }
  | { readonly kind: "absent" }
  | { readonly kind: "damaged"; readonly why: string };

/** Reads the names. Never throws, so that the caller can continue without them. */
export function readGuestNames(path: string): GuestNamesReading {
  let line: string;
  try {
    line = readUtf8(path, "state").replace(/\n$/, "");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return { kind: "absent" };
    return { kind: "damaged", why: reasonOf(error) };
  }
  const text = readChecksummedLine(line);
  if (text === undefined) return { kind: "damaged", why: "its checksum does not match" };
  return { kind: "known", guests: JSON.parse(text) as readonly GuestId[] };
}

/** Replaces the names. File system errors propagate. */
export function writeGuestNames(path: string, guests: readonly GuestId[]): void {
  writeFileAtomically(path, `${checksummedLine(JSON.stringify(guests))}\n`);
}
