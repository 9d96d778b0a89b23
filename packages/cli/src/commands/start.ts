import { guestWord } from "@berth/model";
import type { Command } from "commander";
import { prepare } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import {
  addPowerOptions,
  awaitGuest,
  isUp,
  type PowerContext,
  type PowerOptions,
  runPowerCommand,
  whyKeptDown,
} from "../guests/guest-power.ts";
import type { GuestAct } from "../guests/several-guests.ts";
import type { CommandOutcome } from "../output/outcomes.ts";

export function define(command: Command, session: Session): void {
  addPowerOptions(command).action((texts: string[], options: PowerOptions) =>
    runPowerCommand({ texts, options, session }, "start", prepareStart),
  );
}

async function prepareStart(guest: string, context: PowerContext<PowerOptions>): Promise<GuestAct> {
  const { client, listing, operator, session } = context;
  const { plan, send } = await prepare(client, { command: { kind: "start", guest, operator }, operator });
  const wasStopped = plan.unchanged !== true;
  const why = context.options.dryRun && whyKeptDown(await listing.copiesOf(guest));
  const result = why === undefined ? "and it will start" : `but it stays off: ${why}`;
  return {
    sentence: wasStopped ? `The stop of ${guest} will end, ${result}.` : `${guest} is not stopped.`,
    asSeenBy: plan.asSeenBy,
    async begin() {
      await send();
      session.note(wasStopped ? `${guest} is no longer stopped.` : `${guest} is not stopped.`);
      return () => awaitStart(guest, wasStopped, context);
    },
  };
}

async function awaitStart(
  guest: string,
  wasStopped: boolean,
  { listing, operator, options, session, timeoutSeconds, count }: PowerContext<PowerOptions>,
): Promise<CommandOutcome> {
  let copies = await listing.copiesOf(guest);
  const keptDown = whyKeptDown(copies);
  const waits = wasStopped && options.wait && keptDown === undefined;
  if (waits)
    copies = await awaitGuest(
      { guest, isDone: (now) => now.some(isUp), timeoutSeconds, what: "the start" },
      listing,
      session,
    );
  const up = copies.find(isUp);
  const bringUp = copies[0]?.promised === "down" ? ` \`berth set ${guestWord(guest)} --up\` starts it.` : "";
  const subject = count === 1 ? "It" : guest;
  if (keptDown !== undefined) session.note(`${subject} stays off: ${keptDown}.${bringUp}`);
  else if (up !== undefined) session.note(`${subject} is ${up.state} on ${up.host}.`);
  else if (!wasStopped) session.note(`${subject} does not run; \`berth explain\` shows why.`);
  const outcome = waits || keptDown !== undefined ? "done" : "asked";
  return {
    act: "start",
    target: `guest/${guest}`,
    outcome: wasStopped ? outcome : "unchanged",
    details: { host: up?.host ?? null, kept_down: keptDown ?? null, operator },
  };
}
