import type { AgentClient } from "@berth/agent/api/client";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { addConfirmOption, type ConfirmOptions, confirmAction } from "../core/confirm.ts";
import { addOperatorOption, prepare, requesterName } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { warnOfBrokenRules } from "../migration/broken-rules.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { type Progress, waitUntil } from "../waiting/wait.ts";

interface Options extends AgentOptions, OutcomeOptions, ConfirmOptions {
  readonly to?: string;
  readonly wait?: true;
  readonly timeout: string;
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--to <host>", "destination host (default: the best other host)")
    .option("--wait", "return once another host runs it")
    .option("--timeout <period>", "how long --wait waits", "5m");
  addAgentOptions(addOutcomeOption(addOperatorOption(addConfirmOption(command))))
    .addHelpText("after", help)
    .action((text: string, options: Options) => release(parseGuest(text), options, session));
}

async function release(guest: string, options: Options, session: Session): Promise<void> {
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const client = await connect(options, session);
  const { to } = options;
  const request = {
    command: { kind: "release", guest, to },
    operator: options.operator ?? requesterName(session),
  } as const;
  const { plan, send, remoteOperator: operator } = await prepare(client, request);
  const { host } = plan;
  // A witness has no policy, so the owner is asked for the rules. Its failure must not prevent the release.
  const asksOwner = to !== undefined && plan.broken_rules === undefined && host !== plan.asSeenBy;
  warnOfBrokenRules(asksOwner ? await client.move(host, "plan", { guest, to }).catch(() => ({})) : plan, session);
  const destination = to ?? "the best other host";
  await confirmAction([`${guest} will be shut down on ${host} and restarted on ${destination}.`], options, session);
  await send();
  const result = { act: "release", target: `guest/${guest}`, details: { from: host, to: to ?? null, operator } };
  const where = to === undefined ? "by another host" : `by ${to}`;
  session.note(`${host} was asked to release ${guest}: it will be shut down there, and started ${where}.`);
  if (options.wait !== true) return printOutcomes([{ ...result, outcome: "asked" }], options, session, plan.asSeenBy);
  let runsOn = to ?? null;
  const poll = async (): Promise<Progress> => {
    const found = await locateGuest({ guest, to, owner: host }, client);
    if (found.runsOn === undefined) return { done: false, left: `${guest} is ${found.now}` };
    runsOn = found.runsOn;
    return { done: true };
  };
  await waitUntil({ poll, timeoutSeconds, what: "the hand-over" }, session);
  const details = { ...result.details, to: runsOn };
  await printOutcomes([{ ...result, outcome: "done", details }], options, session, plan.asSeenBy);
}

async function locateGuest(
  { guest, to, owner }: { readonly guest: string; readonly to: string | undefined; readonly owner: string },
  client: AgentClient,
): Promise<{ readonly runsOn: string | undefined; readonly now: string }> {
  const { items } = await client.list("guests");
  const copies = items.filter(({ name }) => name === guest);
  const running = copies.find(
    ({ state, host }) => state === "running" && host !== owner && (to === undefined || host === to),
  );
  const now = copies.map(({ state, host }) => (host === null ? state : `${state} on ${host}`)).join(", ");
  return { runsOn: running?.host ?? undefined, now: now || "nowhere" };
}

const help = `
Run it on any host: the request goes to the guest's owner, and both hosts audit it. Disks are not copied, so the
destination must have access to them. \`berth move\` avoids the restart.
`;
