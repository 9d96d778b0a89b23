/**
 * Hold commands. Each returns only after the affected hosts have acknowledged it, because only then is it safe to
 * disconnect them.
 */

import type { AgentClient } from "@berth/agent/api/client";
import { endCommand, subjectText, timeOfDay } from "@berth/agent/membership/holds";
import type { HoldRequest, HoldTaken } from "@berth/agent/status/items/hold-items";
import { CliError } from "../core/cli-error.ts";
import { type ConfirmOptions, confirmAct, someOf } from "../core/confirm.ts";
import { prepare } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import { type Progress, waitUntil } from "../core/wait-until.ts";
import type { CommandOutcome } from "../output/outcomes.ts";

export interface HoldScene {
  readonly client: AgentClient;
  readonly session: Session;
  readonly options: ConfirmOptions;
  readonly timeoutSeconds: number;
}

export async function beginHold(request: HoldRequest, scene: HoldScene): Promise<CommandOutcome> {
  const { subject, operator } = request;
  const taken = await scene.client.hold(request);
  const { hosts, left_out, hold } = taken;
  const timeoutSeconds = Math.min(scene.timeoutSeconds, request.seconds);
  await awaitWords(subject, taken, { ...scene, timeoutSeconds }).catch((error: unknown) => {
    if (!(error instanceof CliError)) throw error;
    const remedy = `Do not disconnect anything: some hosts may be held and others not. Try again, or undo it: ${endCommand(subject)}`;
    throw new CliError(error.code, error.message, { remedy });
  });
  const until = hold?.until ?? "";
  scene.session.note(`Held until ${timeOfDay(until)}: ${subject === "fleet" ? someOf(hosts) : subjectText(subject)}.`);
  if (left_out.length > 0) scene.session.note(`Not waited for: ${someOf(left_out)}.`);
  return { act: "hold", target: subject, outcome: "done", details: { until, hosts, left_out, operator } };
}

/** Ends a hold. This also works without quorum, as `reset-quorum` requires. */
export async function endHold(request: HoldRequest, scene: HoldScene): Promise<CommandOutcome> {
  const { client, session } = scene;
  const { subject, operator } = request;
  const act = { act: "hold --end", target: subject };
  const before = await client.holds();
  for (const other of before.items.filter((item) => item.subject !== subject))
    session.note(`The hold of ${subjectText(other.subject)} remains: \`${endCommand(other.subject)}\` ends it.`);
  if (before.hosts.every(({ serials }) => serials[subject] === undefined)) {
    session.note(`There is no hold of ${subjectText(subject)}.`);
    return { ...act, outcome: "unchanged" };
  }
  const { plan } = await prepare(client, { command: { ...request, kind: "hold" }, operator });
  const isCutOff = !plan.quorum;
  if (isCutOff)
    await confirmAct(
      [`${plan.asSeenBy} has no quorum: guests that run only because of this hold will pause.`],
      scene.options,
      session,
    );
  const taken = await client.hold(request);
  if (!isCutOff) await awaitWords(subject, taken, scene);
  const { hosts, left_out } = taken;
  session.note(
    `The hold of ${subjectText(subject)} has ended${isCutOff ? ` on ${plan.asSeenBy}, which has no quorum` : ""}.`,
  );
  if (left_out.length > 0)
    session.note(
      `The extended lease of ${someOf(left_out)} stays valid until that host returns it or is confirmed dead.`,
    );
  return { ...act, outcome: isCutOff ? "asked" : "done", details: { hosts, left_out, operator } };
}

/**
 * Prepares this host for power-off, keeping its guests reserved so that no other host takes them.
 *
 * @throws AgentError NOT_FOUND if the host has no such guests
 */
export async function switchOff(operator: string, scene: HoldScene): Promise<CommandOutcome> {
  const { client, session, timeoutSeconds } = scene;
  const { plan, send } = await prepare(client, { command: { kind: "switching-off" }, operator });
  const self = plan.host;
  await confirmAct(
    [`Every guest of ${self} will be shut down, and stays off until its agent starts again.`],
    scene.options,
    session,
  );
  await send();
  const look = async (): Promise<Progress> =>
    (await client.holds()).hosts.some(({ host, settled }) => host === self && settled)
      ? { done: true }
      : { done: false, left: `${self} is shutting its guests down and returning its extended lease` };
  await waitUntil({ look, timeoutSeconds, what: "that" }, session);
  session.note(`${self} may be switched off: its guests are off and reserved for it.`);
  return { act: "hold --switching-off", target: `host/${self}`, outcome: "done" };
}

function awaitWords(
  subject: string,
  { hold, hosts }: HoldTaken,
  { client, session, timeoutSeconds }: HoldScene,
): Promise<void> {
  const look = async (): Promise<Progress> => {
    const agreed = (await client.holds()).hosts.filter(
      ({ settled, serials }) => settled && serials[subject] === hold?.serial,
    );
    const open = hosts.filter((name) => !agreed.some(({ host }) => host === name));
    return open.length === 0 ? { done: true } : { done: false, left: `no acknowledgement yet from ${someOf(open)}` };
  };
  return waitUntil({ look, timeoutSeconds, what: "the request", quiet: true }, session);
}
