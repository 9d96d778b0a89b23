import type { AgentClient } from "@berth/agent/api/client";
import { jobOperator } from "@berth/agent/status/items/job-items";
import type { GuestItem } from "@berth/agent/status/items/status-items";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { addOperatorOption, requesterName } from "../core/operation.ts";
import { addDryRunOption } from "../core/options.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import { addOutcomeOption, type OutcomeOptions } from "../output/outcomes.ts";
import { guestStateText } from "../views/guest-state.ts";
import { type Progress, type Wait, waitUntil } from "../waiting/wait.ts";
import { GuestListing } from "./guest-listing.ts";
import {
  actOnGuests,
  addGuestSelection,
  type GuestAct,
  type LabelOptions,
  requireSelection,
  selectGuests,
} from "./several-guests.ts";

/** A wait that is longer than a usual shutdown says why. */
const explainsAfterMs = 65_000;

export interface PowerOptions extends AgentOptions, OutcomeOptions, LabelOptions {
  readonly wait: boolean;
  readonly dryRun?: true;
  readonly timeout: string;
  readonly operator?: string;
}

export function addPowerOptions(command: Command, timeout = "5m"): Command {
  addGuestSelection(command)
    .option("--no-wait", "return once the command is accepted")
    .option("--timeout <period>", "how long to wait", timeout);
  return addAgentOptions(addOutcomeOption(addOperatorOption(addDryRunOption(command))));
}

export interface PowerContext<Options extends PowerOptions> {
  readonly options: Options;
  readonly session: Session;
  readonly client: AgentClient;
  readonly listing: GuestListing;
  readonly operator: string;
  readonly timeoutSeconds: number;
  /** Of the command's guests. */
  readonly count: number;
}

export async function runPowerCommand<Options extends PowerOptions>(
  {
    texts,
    options,
    session,
  }: { readonly texts: readonly string[]; readonly options: Options; readonly session: Session },
  command: "start" | "stop" | "reboot",
  prepare: (guest: string, context: PowerContext<Options>) => Promise<GuestAct>,
): Promise<void> {
  requireSelection(texts, options);
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const client = await connect(options, session);
  const guests = await selectGuests(texts, options, client);
  const listing = new GuestListing(client);
  const context = {
    listing,
    options,
    session,
    client,
    timeoutSeconds,
    count: guests.length,
    operator: options.operator ?? requesterName(session),
  };
  const batch = {
    what: `the ${command}`,
    asks: command !== "start",
    steps: command === "stop" && guests.length > 1 ? await stopSteps(guests, client) : undefined,
    async prepare(guest: string): Promise<GuestAct> {
      const act = await prepare(guest, context);
      return { ...act, begin: () => act.begin().finally(() => listing.invalidate()) };
    },
  };
  await actOnGuests(guests, batch, options, session);
}

/** A guest stops before those for which its start waits, as in a shutdown of its host. */
async function stopSteps(guests: readonly string[], client: AgentClient): Promise<readonly string[][]> {
  const { stopOrder } = await import("@berth/claims");
  const { items } = await client.list("guests");
  const { levels } = stopOrder(items.map(({ name, starts_after }) => ({ guest: name, after: starts_after })));
  const steps = [...Map.groupBy(guests, (guest) => levels.get(guest) ?? 1)];
  return steps.sort(([a], [b]) => a - b).map(([, step]) => step);
}

interface GuestWait extends Pick<Wait, "timeoutSeconds" | "what"> {
  readonly guest: string;
  readonly isDone: (copies: readonly GuestItem[]) => boolean;
}

/** Returns the guest's copies once they satisfy `isDone`. @throws CliError NOT_DONE_YET */
export async function awaitGuest(
  { guest, isDone, ...wait }: GuestWait,
  listing: GuestListing,
  session: Session,
): Promise<readonly GuestItem[]> {
  let copies: readonly GuestItem[] = [];
  let why: string | undefined;
  const explainsAtMs = performance.now() + explainsAfterMs;
  const poll = async (): Promise<Progress> => {
    copies = await listing.copiesOf(guest);
    if (isDone(copies)) return { done: true };
    listing.invalidate();
    const states = copies.map(({ state, host }) => (host === null ? state : `${state} on ${host}`));
    // A reason may count seconds, so it is read once.
    if (performance.now() > explainsAtMs) why ??= copies.map(reasonOf).find(Boolean);
    return { done: false, left: `${guest} is ${states.join(", ") || "nowhere"}${why ? `: ${why}` : ""}` };
  };
  await waitUntil({ ...wait, poll, isBrief: true, listedBy: listing.client }, session);
  return copies;
}

function reasonOf({ name, host, here }: GuestItem): string | undefined {
  if (host === null) return undefined;
  return here?.owned ? here.reason : `\`berth explain guest/${name}\` on ${host} says why`;
}

export function isUp({ state, promised }: GuestItem): boolean {
  return state === (promised === "suspended" ? "paused" : "running");
}

export function whyKeptDown(copies: readonly GuestItem[]): string | undefined {
  const promised = copies[0]?.promised;
  if (promised === "down" || promised === "delete") return `policy promises it "${promised}"`;
  return copies.some((copy) => copy.protected || isUp(copy)) ? undefined : "no policy promises it";
}

/** Waits for a guest whose stop the job has lifted, unless another stop or the policy keeps it off. */
export async function awaitStart(
  { guest, id }: { guest: string; id: string },
  timeout: string,
  client: AgentClient,
  session: Session,
): Promise<void> {
  const isStopped = ({ stopped }: GuestItem) => stopped !== undefined && !stopped.by.startsWith(jobOperator({ id }));
  const isDone = (copies: readonly GuestItem[]) =>
    copies.some(isUp) || copies.some(isStopped) || whyKeptDown(copies) !== undefined;
  const timeoutSeconds = parsePeriod("--timeout", timeout);
  const copies = await awaitGuest(
    { guest, isDone, timeoutSeconds, what: "the start" },
    new GuestListing(client),
    session,
  );
  session.note(guestStateText(guest, copies));
}
