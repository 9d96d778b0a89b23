/**
 * Replaces guest names in a command's arguments with the Unicode form that the fleet uses, before the action runs. A
 * command opts in by naming its argument `guest`.
 */
import { hasOtherForms, knownName } from "@berth/agent/api/typed-name";
import type { Command } from "commander";
import type { Session } from "./session.ts";

/** Arguments that may hold `NAME` or `guest/NAME`. List commands match names against the listed items instead. */
export const guestArguments: ReadonlySet<string> = new Set(["guest", "thing", "target"]);

export async function resolveGuestArguments(command: Command, session: Session): Promise<void> {
  // Requiring `--socket` excludes libvirt's hook, for which a different Unicode form is a different domain.
  if (!command.options.some(({ long }) => long === "--socket")) return;
  for (const [at, argument] of command.registeredArguments.entries()) {
    const typed: unknown = command.processedArgs[at];
    if (!guestArguments.has(argument.name()) || ![typed].flat().some(needsLookUp)) continue;
    const known = await fleetGuests(command, session);
    const resolve = (text: string) => text.replace(/(?<=^guest\/|^)[^/]+$/, (name) => knownName(name, known));
    command.processedArgs[at] = Array.isArray(typed) ? typed.map(resolve) : resolve(String(typed));
  }
}

function needsLookUp(typed: unknown): boolean {
  return typeof typed === "string" && hasOtherForms(typed);
}

async function fleetGuests(command: Command, session: Session): Promise<readonly string[]> {
  const [{ connect }, { knownNames }] = await Promise.all([import("./agent-session.ts"), import("./known-names.ts")]);
  try {
    return await knownNames(await connect(command.opts(), session), "guest");
  } catch {
    // The command will hit the same failure and report it with its own message.
    return [];
  }
}
