import { once } from "node:events";
import type { Writable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import type { AgentClient } from "@berth/agent/api/client";
import { type Attachment, type ConsoleEnd, consoleLimits } from "@berth/agent/guests/console/console-calls";
import { AgentError } from "@berth/runtime/agent-error";
import type { InputQueue } from "./input-queue.ts";

export interface LocalEnd {
  readonly input: InputQueue;
  readonly output: Writable;
  /** Called once the input has ended and the owner has accepted all of it. */
  onInputSent(): void;
}

/** `lost`: the owner or the local agent did not respond. `detached`: the signal was aborted. */
export type Outcome = ConsoleEnd | { readonly reason: "lost" | "detached"; readonly by?: string };

const retryMs = 50;

/** Input that the owner rejected stays queued for the next session. Input that may have arrived is never resent. */
export async function relay(
  client: AgentClient,
  attachment: Attachment,
  local: LocalEnd,
  detach: AbortSignal,
): Promise<Outcome> {
  const ended = new AbortController();
  const signal = AbortSignal.any([detach, ended.signal]);
  const sending = sendInput(client, attachment, local, signal);
  const receiving = receiveOutput(client, attachment, local.output, signal);
  const detached = signal.aborted ? Promise.resolve() : once(signal, "abort");
  const close = () => client.console(attachment.host, "close", { session: attachment.session }).catch(() => {});
  let outcome: Outcome = { reason: "detached" };
  try {
    outcome = await Promise.race([receiving, sending.then(() => receiving), detached.then(() => outcome)]);
  } catch (error) {
    if (!signal.aborted && !(error instanceof AgentError)) throw error;
    if (error instanceof AgentError) outcome = { reason: "lost", by: error.message };
  }
  ended.abort();
  if (outcome.reason === "detached") await close();
  await Promise.allSettled([sending, receiving]);
  return detach.aborted ? { reason: "detached" } : outcome;
}

async function receiveOutput(
  client: AgentClient,
  { host, session }: Attachment,
  output: Writable,
  signal: AbortSignal,
): Promise<Outcome> {
  while (!signal.aborted) {
    const { data, end } = await client.console(host, "read", { session });
    const canWrite = data === "" || !output.writable || output.write(Buffer.from(data, "base64"));
    if (end !== undefined) return end;
    if (!canWrite) await once(output, "drain", { signal });
  }
  return { reason: "detached" };
}

async function sendInput(
  client: AgentClient,
  { host, session }: Attachment,
  { input, onInputSent }: LocalEnd,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const chunk = await input.peek(consoleLimits.writeBytes, signal);
    if (chunk.length === 0) return onInputSent();
    const request = { session, data: chunk.toString("base64") };
    const { accepted } = await client.console(host, "write", request).catch((error: unknown) => {
      input.discard(chunk.length);
      throw error;
    });
    if (accepted) input.discard(chunk.length);
    else await delay(retryMs);
  }
}
