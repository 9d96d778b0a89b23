/** Each command returns only once the affected hosts acknowledge it, because only then may they be disconnected. */

import type { AgentClient } from "@berth/agent/api/client";
import type { HoldRequest, HoldTaken } from "@berth/agent/status/items/hold-items";
import { endCommand, subjectText, timeOfDay } from "@berth/fleet/membership/holds";
import { CliError } from "../core/cli-error.ts";
import { abbreviateList, type ConfirmOptions, confirmAction } from "../core/confirm.ts";
import { prepare } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import type { CommandOutcome } from "../output/outcomes.ts";
import { type Progress, waitUntil } from "../waiting/wait.ts";

export interface HoldContext {
  readonly client: AgentClient;
  readonly session: Session;
  readonly options: ConfirmOptions;
  readonly timeoutSeconds: number;
}

export async function beginHold(request: HoldRequest, context: HoldContext): Promise<CommandOutcome> {
  const { subject, operator } = request;
  const taken = await context.client.hold(request);
  const { hosts, left_out, hold } = taken;
  const timeoutSeconds = Math.min(context.timeoutSeconds, request.seconds);
  await awaitAcknowledgements(subject, taken, { ...context, timeoutSeconds }).catch((error: unknown) => {
    if (!(error instanceof CliError)) throw error;
    const remedy = `Do not disconnect anything: some hosts may be held and others not. Try again, or undo it: ${endCommand(subject)}`;
    throw new CliError(error.code, error.message, { remedy });
  });
  const until = hold?.until ?? "";
  context.session.note(
    `Held until ${timeOfDay(until)}: ${subject === "fleet" ? abbreviateList(hosts) : subjectText(subject)}.`,
  );
  if (left_out.length > 0) context.session.note(`Not waited for: ${abbreviateList(left_out)}.`);
  return { act: "hold", target: subject, outcome: "done", details: { until, hosts, left_out, operator } };
}

/** Ends a hold. This also works without quorum, as `reset-quorum` requires. */
export async function endHold(request: HoldRequest, context: HoldContext): Promise<CommandOutcome> {
  const { client, session } = context;
  const { subject, operator } = request;
  const result = { act: "hold --end", target: subject };
  const before = await client.holds();
  for (const other of before.items.filter((item) => item.subject !== subject))
    session.note(`The hold of ${subjectText(other.subject)} remains: \`${endCommand(other.subject)}\` ends it.`);
  if (before.hosts.every(({ serials }) => serials[subject] === undefined)) {
    session.note(`There is no hold of ${subjectText(subject)}.`);
    return { ...result, outcome: "unchanged" };
  }
  const { plan } = await prepare(client, { command: { ...request, kind: "hold" }, operator });
  const lacksQuorum = !plan.quorum;
  if (lacksQuorum)
    await confirmAction(
      [`${plan.asSeenBy} has no quorum: guests that run only because of this hold will pause.`],
      context.options,
      session,
    );
  const taken = await client.hold(request);
  if (!lacksQuorum) await awaitAcknowledgements(subject, taken, context);
  const { hosts, left_out } = taken;
  session.note(
    `The hold of ${subjectText(subject)} has ended${lacksQuorum ? ` on ${plan.asSeenBy}, which has no quorum` : ""}.`,
  );
  if (left_out.length > 0)
    session.note(
      `The extended lease of ${abbreviateList(left_out)} stays valid until that host returns it or is confirmed dead.`,
    );
  return { ...result, outcome: lacksQuorum ? "asked" : "done", details: { hosts, left_out, operator } };
}

/**
 * Prepares this host for power-off, keeping its guests reserved so that no other host takes them.
 *
 * @throws AgentError NOT_FOUND if the host has no such guests
 */
export async function switchOff(operator: string, context: HoldContext): Promise<CommandOutcome> {
  const { client, session, timeoutSeconds } = context;
  const { plan, send } = await prepare(client, { command: { kind: "switching-off" }, operator });
  const self = plan.host;
  await confirmAction(
    [`Every guest of ${self} will be shut down, and stays off until its agent starts again.`],
    context.options,
    session,
  );
  await send();
  const poll = async (): Promise<Progress> =>
    (await client.holds()).hosts.some(({ host, settled }) => host === self && settled)
      ? { done: true }
      : { done: false, left: `${self} is shutting its guests down and returning its extended lease` };
  await waitUntil({ poll, timeoutSeconds, what: "that" }, session);
  session.note(`${self} may be switched off: its guests are off and reserved for it.`);
  return { act: "hold --switching-off", target: `host/${self}`, outcome: "done" };
}

function awaitAcknowledgements(
  subject: string,
  { hold, hosts }: HoldTaken,
  { client, session, timeoutSeconds }: HoldContext,
): Promise<void> {
  const poll = async (): Promise<Progress> => {
    const agreed = (await client.holds()).hosts.filter(
      ({ settled, serials }) => settled && serials[subject] === hold?.serial,
    );
    const open = hosts.filter((name) => !agreed.some(({ host }) => host === name));
    return open.length === 0
      ? { done: true }
      : { done: false, left: `no acknowledgement yet from ${abbreviateList(open)}` };
  };
  return waitUntil({ poll, timeoutSeconds, what: "the request", quiet: true }, session);
}
