/** Keeps, for each guest, which local disks the last completed live migration copied to this host. */
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import type { GuestId } from "@berth/claims";
import type { ReceivedDisks } from "@berth/records/start/received-disks";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { z } from "zod";

const receiptSchema = z.object({
  version: z.literal(1),
  epoch: z.number(),
  host: z.string(),
  copies: z.array(
    z.object({ path: z.string(), target: z.string().optional(), shared: z.boolean(), ids: z.array(z.string()) }),
  ),
});

const fileOf = (stateDir: string, guest: GuestId) => join(stateDir, "moves", `${encodeURIComponent(guest)}.receipt`);

export function writeReceipt(stateDir: string, guest: GuestId, received: ReceivedDisks): void {
  const file = fileOf(stateDir, guest);
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  writeFileAtomically(file, JSON.stringify({ version: 1, ...received }));
}

/** A damaged receipt proves nothing, so the start check then names the source as the host with the data. */
export function readReceipt(stateDir: string, guest: GuestId): ReceivedDisks | undefined {
  try {
    return receiptSchema.parse(JSON.parse(readUtf8(fileOf(stateDir, guest), "state")));
  } catch {
    return undefined;
  }
}
