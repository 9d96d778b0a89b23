/** What is looked at before a guest is sent away, live or not. */
import type { AgentClient } from "@berth/agent/api/client";
import { CliError } from "../cli-error.ts";
import { type FleetHosts, hostNamed } from "../operator-guards.ts";

/** The host that alone can give the guest up. @throws CliError NOT_FOUND, REFUSED */
export async function ownerOf(guest: string, client: AgentClient, { self }: FleetHosts): Promise<string> {
  const { items } = await client.list("guests");
  const found = items.find(({ name }) => name === guest);
  if (found === undefined) {
    throw new CliError("NOT_FOUND", `no guest "${guest}" in the fleet, as far as ${self} hears`, {
      unknown: { word: guest, known: items.map(({ name }) => name) },
    });
  }
  if (found.here?.owned === true) return self;
  if (found.owner !== null && found.owner !== self) return found.owner;
  throw new CliError("REFUSED", `no host owns ${guest}, as far as ${self} hears: there is nothing to give up`, {
    remedy: `\`berth explain guest/${guest}\` says where it stands.`,
  });
}

/** @throws CliError NOT_FOUND, REFUSED */
export async function refuseBadTarget(
  { guest, to, owner }: { readonly guest: string; readonly to: string; readonly owner: string },
  client: AgentClient,
  fleet: FleetHosts,
): Promise<void> {
  const { state, state_reason } = hostNamed(to, fleet);
  if (to === owner) throw new CliError("REFUSED", `${to} owns ${guest} already: there is nothing to move`);
  if (state !== "up")
    throw new CliError("REFUSED", `${to} is ${state} (${state_reason ?? "not heard"}): it would not start ${guest}`);
  const obstacle = await obstacleOn(to, guest, client);
  if (obstacle === undefined) return;
  throw new CliError("REFUSED", `${to} would not take ${guest}: ${obstacle}`, {
    remedy: `\`berth explain ${guest} --on ${to}\` has the whole list.`,
  });
}

/** A guest that no other host would start stays off once it is given up. @throws CliError REFUSED */
export async function refuseStranding(
  { guest, owner }: { readonly guest: string; readonly owner: string },
  client: AgentClient,
  { hosts, self }: FleetHosts,
): Promise<void> {
  const { items } = await client.list("guests");
  if (items.every(({ name, promised }) => name !== guest || promised === null)) {
    throw new CliError(
      "REFUSED",
      `the policy of ${self} does not promise ${guest}: given up, it would stay off for good`,
      {
        remedy: "Stop it with `virsh shutdown` if that is what you want, or ask on a host whose policy promises it.",
      },
    );
  }
  const obstacles: string[] = [];
  for (const { name, state } of hosts) {
    if (name === owner) continue;
    const obstacle = state === "up" ? await obstacleOn(name, guest, client) : `it is ${state}`;
    if (obstacle === undefined) return;
    obstacles.push(`${name}: ${obstacle}`);
  }
  throw new CliError("REFUSED", `no other host would take ${guest}: ${obstacles.join("; ") || "there is none"}`, {
    remedy: `\`berth explain ${guest} --on HOST\` has the whole list for each.`,
  });
}

/** Why that host would not start the guest, as far as can be known from here. */
async function obstacleOn(host: string, guest: string, client: AgentClient): Promise<string | undefined> {
  const explanation = (await client.explain(guest, host)).items[0];
  const decisive = ["promise", "class", "hypervisor", "room", "lease"];
  return explanation?.steps.find(({ check, verdict }) => verdict === "no" && decisive.includes(check))?.text;
}
