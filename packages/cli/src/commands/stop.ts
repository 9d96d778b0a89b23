import type { AgentClient } from "@berth/agent/api/client";
import type { JobItem } from "@berth/agent/status/items/job-items";
import type { GuestItem } from "@berth/agent/status/items/status-items";
import { startCommand, stoppedText } from "@berth/fleet/membership/stops";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { addConfirmOption, type ConfirmOptions } from "../core/confirm.ts";
import { prepare } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import {
  addPowerOptions,
  awaitGuest,
  type PowerContext,
  type PowerOptions,
  runPowerCommand,
} from "../guests/guest-power.ts";
import type { GuestAct } from "../guests/several-guests.ts";
import { reportForcedGuests } from "../shutdown/forced-guests.ts";

interface Options extends PowerOptions, ConfirmOptions {
  readonly for?: string;
}

export function define(command: Command, session: Session): void {
  command.option("--for <period>", "start it again after this time");
  addPowerOptions(addConfirmOption(command), "35m")
    .addHelpText("after", help)
    .action((texts: string[], options: Options) => {
      const seconds = options.for === undefined ? undefined : parsePeriod("--for", options.for);
      if (seconds !== undefined && (seconds < 1 || seconds > 366 * 86_400))
        throw new CliError("USAGE", `--for: "${options.for}" must be between a second and a year`);
      let clones: Promise<readonly JobItem[]> | undefined;
      return runPowerCommand({ texts, options, session }, "stop", (guest, context) => {
        clones ??= runningClones(context.client);
        return prepareStop(guest, seconds, clones, context);
      });
    });
}

/** The status only serves a warning, so its failure must not prevent the stop. */
async function runningClones(client: AgentClient): Promise<readonly JobItem[]> {
  const status = await client.status().catch(() => undefined);
  return status?.items[0]?.jobs?.filter(({ state, step }) => state === "running" && step === "clone") ?? [];
}

async function prepareStop(
  guest: string,
  seconds: number | undefined,
  clones: Promise<readonly JobItem[]>,
  { client, listing, operator, options, session, timeoutSeconds }: PowerContext<Options>,
): Promise<GuestAct> {
  const { plan, send } = await prepare(client, { command: { kind: "stop", guest, seconds, operator }, operator });
  const end = options.for === undefined ? `until \`${startCommand(guest)}\`` : `for ${options.for}`;
  const sentence = `${guest} will be shut down, and stays off on every host ${end}.`;
  const wasOff = (await listing.copiesOf(guest)).every(isOff);
  for (const { command } of (await clones).filter((job) => job.guest === guest && !wasOff))
    session.note(`warning: \`berth ${command}\` is undone if its copy is incomplete when the guest stops.`, "yellow");
  const awaitOff = async (sinceMs: number) => {
    const copies = await awaitGuest({ guest, isDone: isOver, timeoutSeconds, what: "the shutdown" }, listing, session);
    if (!copies.every(isOff))
      throw new CliError("NOT_DONE_YET", `the stop of ${guest} ended before the guest had shut down`);
    if (!wasOff) await reportForcedGuests(client, [guest], sinceMs, session, listing.ageSeconds);
    session.note(`${guest} is off.`);
  };
  let stopped: GuestItem["stopped"];
  return {
    sentence,
    asSeenBy: plan.asSeenBy,
    async begin() {
      const sinceMs = Date.now();
      await send();
      return async () => {
        if (options.wait) await awaitOff(sinceMs);
        const details = { until: stopped?.until ?? null, operator };
        return { act: "stop", target: `guest/${guest}`, outcome: options.wait ? "done" : "asked", details };
      };
    },
    async onAccepted() {
      stopped = (await listing.copiesOf(guest))[0]?.stopped;
      if (stopped !== undefined) session.note(`${guest} is ${stoppedText(stopped)}; a quorum has recorded it.`);
    },
  };
}

function isOver(copies: readonly GuestItem[]): boolean {
  return copies.every((copy) => copy.stopped === undefined || (isOff(copy) && copy.host === null));
}

/** A guest without an owner shows as unknown while any host is unreachable, but is off because no host may run it. */
function isOff({ state, host, owner }: GuestItem): boolean {
  return state === "off" || (host === null && owner === null);
}

const help = `
It overrides policy until \`berth start\`, also through host failures. A guest that has not shut down after 60 s is
powered off once it has stopped writing, and after 30 min at the latest. shutdown_timeout sets a fixed time instead.
`;
