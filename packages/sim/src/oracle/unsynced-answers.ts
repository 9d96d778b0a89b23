import type { Ballot, DurableRecord, Message } from "@berth/claims";
import { productionRules } from "@berth/claims/testing";
import type { Disk } from "../host/disk.ts";

/** Returns a register whose promise or acceptance the message confirms, although only a pending write contains it. */
export function unsyncedAnswer(disk: Disk, message: Message): string | undefined {
  if (message.kind !== "prepare-reply" && message.kind !== "accept-reply") return undefined;
  const isCovered = (stored: unknown): boolean => {
    const register = (stored as Extract<DurableRecord, { kind: "voter-register" }> | undefined)?.value;
    const ballot: Ballot | undefined = message.kind === "prepare-reply" ? register?.promised : register?.acceptedBallot;
    return ballot !== undefined && !productionRules.isHigher(message.ballot, ballot);
  };
  return message.results.find((result) => {
    if (result.rejectedBy !== undefined || "fenced" in result) return false;
    const key = `voter-register/${result.guest}`;
    return !isCovered(disk.records.get(key)) && isCovered(disk.eventual(key));
  })?.guest;
}
