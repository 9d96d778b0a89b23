/** Warns of a disk that a push gives to a guest, but that no host has. A search and replace often causes that. */
import { guestHosts } from "@berth/agent/commands/shared/remote-guest";
import { statedDevices } from "@berth/agent/jobs/policy-edits/hardware-edits";
import { guestDisks, isSeedPath } from "@berth/domain-xml";
import type { EnvironmentPromise } from "@berth/model";
import { type AgentOptions, connect } from "../core/agent-session.ts";
import type { Session } from "../core/session.ts";
import { fleetAccess } from "../guests/fleet-access.ts";

/** Each file takes a call, and a first push may name thousands. */
const checkedMax = 50;

/** A push also works without an agent, and then has no such warning. */
export async function warnOfMissingDisks(next: readonly EnvironmentPromise[], options: AgentOptions, session: Session) {
  for (const text of await missingDisks(next, options, session).catch(() => [])) session.note(text, "yellow");
}

async function missingDisks(next: readonly EnvironmentPromise[], options: AgentOptions, session: Session) {
  const fleet = fleetAccess(await connect(options, session));
  const { self, policy } = await fleet.snapshot();
  const before = new Map([...policy.promises, ...policy.guarded].map((promise) => [keyOf(promise), promise]));
  const added = next.flatMap((promise) => {
    const earlier = before.get(keyOf(promise));
    if (promise.kind !== "guest" || promise.state === "delete" || textOf(promise) === textOf(earlier)) return [];
    const known = filesOf(earlier);
    return filesOf(promise).flatMap((name) => (known.includes(name) ? [] : { guest: promise.name, name }));
  });
  if (added.length === 0) return [];
  const { up, away } = await guestHosts(fleet);
  const hosts = up.toSorted((a, b) => Number(b === self) - Number(a === self));
  const warnings: string[] = [];
  for (const { guest, name } of added.slice(0, checkedMax)) {
    const unknown = [...away];
    let isFound = false;
    for (const host of hosts) {
      const answer = await fleet.guestCall(host, "hostHas", { kind: "file", name }).catch(() => undefined);
      if (answer === undefined) unknown.push(host);
      isFound = answer?.has === true;
      if (isFound) break;
    }
    if (isFound || unknown.length === away.length + hosts.length) continue;
    const rest = unknown.length === 0 ? "" : ` ${unknown.join(", ")} could not be asked.`;
    warnings.push(`warning: ${guest} gets the disk ${name}, which no reachable host has.${rest}`);
    // A storage that hangs would delay the push for every further file.
    if (unknown.length > away.length) break;
  }
  return warnings;
}

const keyOf = ({ kind, name }: EnvironmentPromise) => `${kind} ${name}`;

function textOf(promise: EnvironmentPromise | undefined): string {
  return promise?.kind === "guest" ? [promise.resources.spec?.xml, ...(promise.devices ?? [])].join() : "";
}

function filesOf(promise: EnvironmentPromise | undefined): readonly string[] {
  const disks = promise?.kind === "guest" ? guestDisks(statedDevices(promise)) : [];
  return disks.flatMap(({ type, place }) => (type === "file" && !isSeedPath(place) ? place : []));
}
