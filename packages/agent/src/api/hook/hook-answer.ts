/**
 * The answer to libvirt's hook: the agent's verdict or, if the agent does not respond, one based on its files. Current
 * ownership is then unknown, so guests that this host owned or that policy promised are refused, and all others pass.
 */

import { doctorDomains, hookProof } from "@berth/model";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import { ownedGuestsPath, readOwnedGuests } from "../../store/owned-guests-file.ts";
import { readPromisedGuests } from "../../store/promised-guests-file.ts";
import { agentClient } from "../client.ts";
import type { HookVerdict } from "../running-agent.ts";

export interface HookRequest {
  readonly guest: string;
  /** libvirt's operation: prepare, start, restore, migrate, stopped, release, reconnect, attach, started. */
  readonly operation: string;
  /** `begin`, `end` or `-`. */
  readonly subOperation: string;
  /** libvirt's definition of what is about to start; absent where it gave none. */
  readonly xml?: string;
  readonly agent: AgentConfig;
  readonly stateDir: string;
}

/** libvirt waits for the hook, and a person for libvirt. @default 3 s: a busy agent answers within one */
const answerDeadlineMs = 3_000;
/** A guest that no list names is most likely libvirt's alone: it starts within a second, whatever the agent does. */
const unnamedDeadlineMs = 600;

/** Operations after which the guest would execute here (libvirt.org/hooks.html); the others decide nothing. */
const asked: ReadonlySet<string> = new Set(["prepare", "start", "restore", "migrate"]);

/** The verdict. Never rejects: a hook that fails for a reason of its own must still decide. */
export async function hookAnswer({
  guest,
  operation,
  subOperation,
  xml,
  agent,
  stateDir,
}: HookRequest): Promise<HookVerdict> {
  if (!asked.has(operation) || subOperation === "end") return { kind: "allowed" };
  if (guest === doctorDomains.hook) return { kind: "refused", sentence: hookProof };
  const isNamed = byFiles(guest, "", stateDir).kind === "refused";
  const deadlineMs = isNamed ? answerDeadlineMs : unnamedDeadlineMs;
  const client = agentClient({ socketPath: agent.socketPath, deadlineMs });
  try {
    return await client.hook(guest, operation, xml).catch((error: unknown) => {
      // An agent of an older release takes no definition.
      if (xml === undefined || !(error instanceof AgentError) || error.code !== "OPERATION_INVALID") throw error;
      return client.hook(guest, operation);
    });
  } catch (error) {
    return byFiles(guest, reasonOf(error), stateDir);
  }
}

function byFiles(guest: string, why: string, stateDir: string): HookVerdict {
  const silent = `this host's agent is not responding (${why})`;
  const owned = readOwnedGuests(ownedGuestsPath(stateDir));
  const promised = readPromisedGuests(stateDir);
  for (const [list, what] of [
    [owned, "owns"],
    [promised, "protects"],
  ] as const) {
    if (list.kind !== "damaged") continue;
    return { kind: "refused", sentence: `${silent}, and the list of what it ${what} cannot be read: ${list.why}` };
  }
  const isOwned = owned.kind === "known" && owned.guests.includes(guest);
  const isPromised = promised.kind === "known" && promised.guests.includes(guest);
  if (!isOwned && !isPromised) return { kind: "allowed" };
  const what = isOwned ? "owned it" : "protects it";
  const sentence = `${guest} may run on another host: this host ${what}, but ${silent}; start the agent first`;
  return { kind: "refused", sentence };
}
