/** A file of guest names for processes that cannot query the agent: one checksummed line, replaced atomically. */
import type { GuestId } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readUtf8 } from "@berth/runtime/state/read-file";

/** `absent` means that the file was never written. */
export type GuestNamesReading =
  | { readonly kind: "known"; readonly guests: readonly GuestId[] }
  | { readonly kind: "absent" }
  | { readonly kind: "damaged"; readonly why: string };

/** Never throws, so that the caller can continue without the names. */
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

export function writeGuestNames(path: string, guests: readonly GuestId[]): void {
  writeFileAtomically(path, `${checksummedLine(JSON.stringify(guests))}\n`);
}
