import type { GuestItem } from "@berth/agent/status/items/status-items";
import type { Command } from "commander";
import { addConfirmOption, type ConfirmOptions } from "../core/confirm.ts";
import { prepare } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import {
  addPowerOptions,
  awaitGuest,
  type PowerContext,
  type PowerOptions,
  runPowerCommand,
} from "../guests/guest-power.ts";
import type { GuestAct } from "../guests/several-guests.ts";

interface Options extends PowerOptions, ConfirmOptions {
  readonly force?: true;
}

export function define(command: Command, session: Session): void {
  command.option("--force", "reset it without a shutdown");
  addPowerOptions(addConfirmOption(command)).action((texts: string[], options: Options) =>
    runPowerCommand({ texts, options, session }, "reboot", prepareReboot),
  );
}

async function prepareReboot(guest: string, context: PowerContext<Options>): Promise<GuestAct> {
  const { client, listing, options, session, timeoutSeconds } = context;
  const force = options.force === true;
  const request = { command: { kind: "reboot", guest, force }, operator: context.operator } as const;
  const { plan, send, remoteOperator: operator } = await prepare(client, request);
  const { host, asSeenBy } = plan;
  const what = force ? `reset on ${host}, and loses what it has not written to disk` : `rebooted on ${host}`;
  const finish = async () => {
    const isDone = (copies: readonly GuestItem[]) => copies.some(({ state }) => state === "running");
    if (options.wait) await awaitGuest({ guest, isDone, timeoutSeconds, what: "the reboot" }, listing, session);
    session.note(`${guest} was ${force ? "reset" : "asked to reboot"} on ${host}.`);
    // The guest OS may ignore a reboot request, so only a reset counts as done.
    const outcome = force && options.wait ? "done" : "asked";
    return { act: "reboot", target: `guest/${guest}`, outcome, details: { host, force, operator } } as const;
  };
  return { sentence: `${guest} will be ${what}.`, asSeenBy, begin: () => send().then(() => finish) };
}
