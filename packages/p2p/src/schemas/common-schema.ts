/** Field schemas shared by all messages. Strings and lists are bounded well below the size of a frame. */
import { z } from "zod";

export const count = 1024;
/** Run numbers, incarnations, epochs, attempts and ballots. */
export const counter = z.number().int().nonnegative();
export const id = z.string().min(1).max(128);
export const hostId = id;
export const guestId = z.string().min(1).max(256);
export const holdSubject = z.union([
  z.literal("fleet"),
  z.templateLiteral(["host/", hostId]),
  z.templateLiteral(["guest/", guestId]),
]);
/** Nonces, cursors and run ids. */
export const short = z.string().max(512);
export const text = z.string().max(1024);
export const head = { fleet: z.string().max(128), cfg: counter };
