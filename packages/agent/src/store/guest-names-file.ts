/**
 * A small file with the names of guests, for processes that cannot ask the agent: one line with its checksum, replaced as a whole.
 */
import type { GuestId } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readUtf8 } from "@berth/runtime/state/read-file";

/** What is found where the names should be. `absent` before they were ever written. */
export type GuestNamesReading =
  | { readonly kind: "known"; readonly guests: readonly GuestId[] }
  | { readonly kind: "absent" }
  | { readonly kind: "damaged"; readonly why: string };

/** Reads the names. Never throws: the reader goes on without them. */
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

/** Replaces the names. Throws what the file system throws. */
export function writeGuestNames(path: string, guests: readonly GuestId[]): void {
  writeFileAtomically(path, `${checksummedLine(JSON.stringify(guests))}\n`);
}
