/** Connects stdin and stdout to a guest's serial console, and reattaches when the guest changes hosts. */
import { setTimeout as delay } from "node:timers/promises";
import type { AgentClient } from "@berth/agent/api/client";
import type { Attachment, ConsoleRequest } from "@berth/agent/guests/console/console-calls";
import { AgentError } from "@berth/runtime/agent-error";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { type Outcome, relay } from "./attachment.ts";
import { InputQueue } from "./input-queue.ts";

export interface ConsoleRun {
  readonly client: AgentClient;
  readonly session: Session;
  readonly request: ConsoleRequest<"open">;
  /** The initial session, which the caller has already opened. */
  readonly first: Attachment;
  readonly interrupt: AbortSignal;
}

export interface SerialOptions {
  readonly lingerMs: number;
  readonly timeoutMs: number;
}

const retryMs = 250;

export async function followSerial(run: ConsoleRun, { lingerMs, timeoutMs }: SerialOptions): Promise<void> {
  const { client, session, request } = run;
  const { stdin, stdout } = process;
  const isTerminal = stdin.isTTY === true;
  const detach = new AbortController();
  const signal = AbortSignal.any([run.interrupt, detach.signal]);
  const stop = () => detach.abort();
  const input = new InputQueue(stdin, isTerminal ? stop : undefined);
  const local = { input, output: stdout, onInputSent: () => void setTimeout(stop, lingerMs).unref() };
  stdout.once("error", stop);
  if (isTerminal) stdin.setRawMode(true);
  try {
    session.note(`Attached to ${request.guest} on ${run.first.host}.${isTerminal ? " Ctrl-] detaches." : ""}`);
    for (let attachment: Attachment | undefined = run.first; attachment !== undefined; ) {
      const outcome = await relay(client, attachment, local, signal);
      if (isTerminal) session.note("");
      if (outcome.reason === "detached") return;
      if (outcome.reason === "taken") throw new CliError("CONSOLE_TAKEN", `${outcome.by} took over the console`);
      session.note(`${outcomeText(outcome, request.guest, attachment.host)}; waiting to reattach.`);
      attachment = await reattach(run, attachment, timeoutMs, signal);
      // Discard keys pressed while detached: they were not meant for the guest's current screen.
      if (isTerminal) input.discard();
      if (attachment !== undefined) session.note(`Reattached to ${request.guest} on ${attachment.host}.`);
    }
  } finally {
    if (isTerminal) stdin.setRawMode(false);
    stdin.destroy();
  }
}

export function outcomeText({ reason, by }: Outcome, guest: string, host: string): string {
  if (reason === "lost") return `The connection to ${guest} was lost (${by})`;
  if (reason === "expired") return `${host} closed the session, because its output was not read or the agent restarted`;
  return `${guest} has stopped or left ${host}`;
}

/** Never forces, or two clients would take the console from each other forever. @returns undefined if aborted */
async function reattach(
  { client, session, request }: ConsoleRun,
  previous: Attachment,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Attachment | undefined> {
  const startMs = performance.now();
  const reported = new Set<string>();
  while (!signal.aborted) {
    try {
      return await client.attach({ ...request, force: false, replaces: previous.session });
    } catch (error) {
      const waitedMs = performance.now() - startMs;
      const isFinal = !(error instanceof AgentError) || error.code === "REFUSED" || error.code === "NOT_AUTHORISED";
      if (isFinal || waitedMs >= timeoutMs) throw error;
      // Stay quiet at first, because a migration passes through several transient error states.
      if (waitedMs < 2_000) await delay(retryMs);
      else {
        if (!reported.has(error.message)) session.note(`Still waiting: ${error.message}.`);
        reported.add(error.message);
        await delay(4 * retryMs, undefined, { signal }).catch(() => {});
      }
    }
  }
  return undefined;
}
