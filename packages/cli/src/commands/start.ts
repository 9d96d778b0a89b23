import type { GuestItem } from "@berth/agent/status/items/status-items";
import { guestWord } from "@berth/model";
import type { Command } from "commander";
import { connect } from "../core/agent-session.ts";
import { prepare, requesterName } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addPowerOptions, awaitGuest, copiesOf, isUp, type PowerOptions, whyKeptDown } from "../guests/guest-power.ts";
import { type CommandOutcome, printOutcomes } from "../output/outcomes.ts";

export function define(command: Command, session: Session): void {
  addPowerOptions(command).action((text: string, options: PowerOptions) => start(parseGuest(text), options, session));
}

async function start(guest: string, options: PowerOptions, session: Session): Promise<void> {
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const client = await connect(options, session);
  const operator = options.operator ?? requesterName(session);
  const { plan, send } = await prepare(client, { command: { kind: "start", guest, operator }, operator });
  const wasStopped = plan.unchanged !== true;
  const bringUp = ([copy]: readonly GuestItem[]) =>
    copy?.promised === "down" ? ` \`berth set ${guestWord(guest)} --up\` starts it.` : "";
  if (options.dryRun === true) {
    const why = whyKeptDown(await copiesOf(guest, client));
    const result = why === undefined ? "and it will start" : `but it stays off: ${why}`;
    return session.note(wasStopped ? `The stop of ${guest} will end, ${result}.` : `${guest} is not stopped.`);
  }
  await send();
  session.note(wasStopped ? `${guest} is no longer stopped.` : `${guest} is not stopped.`);
  let copies = await copiesOf(guest, client);
  const keptDown = whyKeptDown(copies);
  const waits = wasStopped && options.wait && keptDown === undefined;
  if (waits) {
    const isDone = (now: readonly GuestItem[]) => now.some(isUp);
    copies = await awaitGuest({ guest, isDone, timeoutSeconds, what: "the start" }, client, session);
  }
  const up = copies.find(isUp);
  if (keptDown !== undefined) session.note(`It stays off: ${keptDown}.${bringUp(copies)}`);
  else if (up !== undefined) session.note(`It is ${up.state} on ${up.host}.`);
  else if (!wasStopped) session.note("It does not run; `berth explain` shows why.");
  const outcome = waits || keptDown !== undefined ? "done" : "asked";
  const result: CommandOutcome = {
    act: "start",
    target: `guest/${guest}`,
    outcome: wasStopped ? outcome : "unchanged",
    details: { host: up?.host ?? null, kept_down: keptDown ?? null, operator },
  };
  await printOutcomes([result], options, session, plan.asSeenBy);
}
