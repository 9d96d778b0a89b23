/**
 * Produces the verdict for libvirt's hook: the agent's or, if the agent does not respond, one based on its state files.
 * Current ownership is then unknown, so guests that this host owned or that policy promised are refused, and all others
 * are allowed.
 */

import { ownedGuestsPath, readOwnedGuests } from "@berth/dead-man/owned-guests";
import { isPromisedUuid, readPromisedGuests } from "@berth/fleet/store/promised-guests-file";
import { doctorDomains, hookProof } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import { agentClient } from "../client.ts";
import type { HookVerdict } from "../running-agent.ts";

export interface HookRequest {
  readonly guest: string;
  /** libvirt's operation: prepare, start, restore, migrate, stopped, release, reconnect, attach, started. */
  readonly operation: string;
  /** `begin`, `end` or `-`. */
  readonly subOperation: string;
  /** The definition of the domain that is about to start. Absent if libvirt passed none. */
  readonly xml?: string;
  readonly agent: AgentConfig;
  readonly stateDir: string;
}

/** libvirt and the operator wait this long at most. Even a busy agent responds within 1 s. */
const verdictDeadlineMs = 3_000;
/** A guest that is neither owned nor promised is probably not Berth's, so it starts within 1 s if the agent hangs. */
const unnamedDeadlineMs = 600;

/** Operations after which the guest would run on this host (libvirt.org/hooks.html). All others are allowed. */
const startOperations: ReadonlySet<string> = new Set(["prepare", "start", "restore", "migrate"]);

/** Never rejects, because the hook must decide even after an internal failure. */
export async function requestHookVerdict({
  guest,
  operation,
  subOperation,
  xml,
  agent,
  stateDir,
}: HookRequest): Promise<HookVerdict> {
  if (!startOperations.has(operation) || subOperation === "end") return { kind: "allowed" };
  if (guest === doctorDomains.hook) return { kind: "refused", sentence: hookProof };
  const uuid = /<uuid>([^<]+)/.exec(xml ?? "")?.[1] ?? "";
  const isNamed = verdictFromFiles(guest, uuid, "", stateDir).kind === "refused";
  const deadlineMs = isNamed ? verdictDeadlineMs : unnamedDeadlineMs;
  const client = agentClient({ socketPath: agent.socketPath, deadlineMs });
  try {
    return await client.hook(guest, operation, xml);
  } catch (error) {
    return verdictFromFiles(guest, uuid, reasonOf(error), stateDir);
  }
}

function verdictFromFiles(guest: string, uuid: string, why: string, stateDir: string): HookVerdict {
  const noResponse = `this host's agent is not responding (${why})`;
  const owned = readOwnedGuests(ownedGuestsPath(stateDir));
  const promised = readPromisedGuests(stateDir);
  for (const [list, what] of [
    [owned, "owns"],
    [promised, "protects"],
  ] as const) {
    if (list.kind !== "damaged") continue;
    return { kind: "refused", sentence: `${noResponse}, and the list of what it ${what} cannot be read: ${list.why}` };
  }
  const isOwned = owned.kind === "known" && owned.guests.includes(guest);
  const isPromised = promised.kind === "known" && promised.guests.includes(guest);
  if (!isOwned && !isPromised && !isPromisedUuid(stateDir, uuid)) return { kind: "allowed" };
  const what = isOwned ? "owned it" : isPromised ? "protects it" : "protects a guest with its UUID";
  const sentence = `${guest} may run on another host: this host ${what}, but ${noResponse}; start the agent first`;
  return { kind: "refused", sentence };
}
