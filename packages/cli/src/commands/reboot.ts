import type { GuestItem } from "@berth/agent/status/items/status-items";
import type { Command } from "commander";
import { connect } from "../core/agent-session.ts";
import { addConfirmOption, type ConfirmOptions, confirmAction } from "../core/confirm.ts";
import { prepare, requesterName } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addPowerOptions, awaitGuest, type PowerOptions } from "../guests/guest-power.ts";
import { printOutcomes } from "../output/outcomes.ts";

interface Options extends PowerOptions, ConfirmOptions {
  readonly force?: true;
}

export function define(command: Command, session: Session): void {
  command.option("--force", "reset it without a shutdown");
  addPowerOptions(addConfirmOption(command)).action((text: string, options: Options) =>
    reboot(parseGuest(text), options, session),
  );
}

async function reboot(guest: string, options: Options, session: Session): Promise<void> {
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const client = await connect(options, session);
  const force = options.force === true;
  const request = {
    command: { kind: "reboot", guest, force },
    operator: options.operator ?? requesterName(session),
  } as const;
  const { plan, send, remoteOperator: operator } = await prepare(client, request);
  const { host } = plan;
  const what = force ? `reset on ${host}, and loses what it has not written to disk` : `rebooted on ${host}`;
  const sentence = `${guest} will be ${what}.`;
  if (options.dryRun === true) return session.note(sentence);
  await confirmAction([sentence], options, session);
  await send();
  const isDone = (copies: readonly GuestItem[]) => copies.some(({ state }) => state === "running");
  if (options.wait) await awaitGuest({ guest, isDone, timeoutSeconds, what: "the reboot" }, client, session);
  session.note(`${guest} was ${force ? "reset" : "asked to reboot"} on ${host}.`);
  // The guest OS may ignore a reboot request, so only a reset counts as done.
  const outcome = force && options.wait ? "done" : "asked";
  const result = { act: "reboot", target: `guest/${guest}`, outcome, details: { host, force, operator } } as const;
  await printOutcomes([result], options, session, plan.asSeenBy);
}
