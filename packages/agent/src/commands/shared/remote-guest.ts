import { setTimeout as delay } from "node:timers/promises";
import { guestWord } from "@berth/model";
import type { KnownGuest } from "@berth/records/identity/known-guests";
import { chainOf, disksOf } from "@berth/records/written-disks";
import { AgentError } from "@berth/runtime/agent-error";
import type { NewGuest } from "../../converge/new-guest-schema.ts";
import type { GuestDetails, GuestRequest, GuestTask, TaskPlan } from "../../guests/guest-calls.ts";
import type { InspectionCall, InspectionRequest, InspectionResponse } from "../../guests/inspection-calls.ts";
import { notFound, refusal } from "../../operations/host-checks.ts";
import type { GuestItem } from "../../status/items/status-items.ts";
import type { FleetAccess } from "../fleet-access.ts";

/** The hosts that run guests. */
export async function guestHosts(fleet: FleetAccess): Promise<Readonly<Record<"up" | "away", readonly string[]>>> {
  const hosts = (await fleet.hosts()).filter(({ hypervisor, role }) => hypervisor && role !== "observer");
  const { up = [], away = [] } = Object.groupBy(hosts, ({ state }) => (state === "up" ? "up" : "away"));
  return { up: up.map(({ name }) => name), away: away.map(({ name }) => name) };
}

/** The reachable hosts whose hypervisors have a guest of this name, running or not. */
export async function definingHosts(guest: string, fleet: FleetAccess): Promise<readonly string[]> {
  const { up } = await guestHosts(fleet);
  const answers = await Promise.all(up.map((host) => fleet.guestCall(host, "guestDetails", { guests: [guest] })));
  return up.filter((_, index) => answers[index]?.items.length !== 0);
}

/** A host's refusal has the exit code of the command's own refusals. */
export function asRefusal(error: unknown): never {
  if (!(error instanceof AgentError && error.code === "OPERATION_INVALID")) throw error;
  const remedy = error.condition === "CALL_UNKNOWN" ? "Upgrade Berth on that host." : error.remedy;
  throw new AgentError("REFUSED", error.message, remedy === undefined ? {} : { remedy });
}

/** A guest on the host that runs it, or that ran it last. */
export class RemoteGuest {
  readonly name: string;
  readonly host: string;
  readonly fleet: FleetAccess;

  constructor(name: string, host: string, fleet: FleetAccess) {
    this.name = name;
    this.host = host;
    this.fleet = fleet;
  }

  /** @throws AgentError NOT_FOUND, REFUSED */
  static async find(name: string, fleet: FleetAccess): Promise<RemoteGuest> {
    const items = await fleet.details(name);
    const hosts = items[0]?.host ? [items[0].host] : await definingHosts(name, fleet).catch(asRefusal);
    const [host] = hosts;
    if (host !== undefined && hosts.length === 1) return new RemoteGuest(name, host, fleet);
    const known = (await fleet.guests()).map((each) => each.name);
    if (host === undefined && !known.includes(name)) throw notFound(`the fleet has no guest "${name}"`, name, known);
    const where =
      host === undefined ? "no reachable host has it" : `${hosts.join(" and ")} each have a guest of that name`;
    throw new AgentError("REFUSED", `${name} has not run in this fleet yet, and ${where}`, {
      remedy: `\`berth explain ${guestWord(name)}\` says why. Until it has run, use \`berth policy edit\` or \`berth delete\`.`,
    });
  }

  async details(): Promise<GuestDetails> {
    const { items } = await this.fleet
      .guestCall(this.host, "guestDetails", { guests: [this.name], fresh: true })
      .catch(asRefusal);
    if (items[0] !== undefined) return items[0];
    throw new AgentError("REFUSED", `${this.host} has no definition of ${this.name}`, {
      remedy: `If that host was reinstalled, start the guest once. Otherwise see \`berth explain ${guestWord(this.name)}\`.`,
    });
  }

  plan(task: GuestTask): Promise<TaskPlan> {
    return this.fleet.guestCall(this.host, "planTask", { guest: this.name, task }).catch(asRefusal);
  }
}

/** A deletion ends when the hosts have its policy. They apply it, and withdraw their reports, a moment later. */
const withdrawalMs = 5_000;

export async function refuseExisting(name: string, fleet: FleetAccess, patienceMs = withdrawalMs): Promise<void> {
  for (const endMs = performance.now() + patienceMs; ; await delay(100)) {
    const copies = (await fleet.guests()).filter((each) => each.name === name);
    if (copies.length === 0) return;
    if (!copies.every(mayBeJustDeleted) || performance.now() > endMs)
      throw refusal(`the fleet already has a guest named ${name}`, "Choose another name.");
  }
}

function mayBeJustDeleted(copy: GuestItem): boolean {
  return copy.state === "off" && copy.protected && (copy.promised ?? "delete") === "delete";
}

/** Returns the responses of the reachable hosts that run guests, or of one. A host that cannot respond is left out. */
export async function askHosts<Name extends InspectionCall>(
  fleet: FleetAccess,
  call: Name,
  request: InspectionRequest<Name>,
  only?: string,
): Promise<ReadonlyMap<string, InspectionResponse<Name>>> {
  const ask = (host: string) =>
    fleet.inspect(host, call, request).then(
      (response) => [[host, response] as const],
      () => [],
    );
  const hosts = only === undefined ? (await guestHosts(fleet)).up : [only];
  return new Map((await Promise.all(hosts.map(ask))).flat());
}

type Needed = GuestRequest<"hostHas">;

/** A host that does not respond is `unknown`. */
export async function hostsLacking(needed: Needed, fleet: FleetAccess) {
  const { up, away } = await guestHosts(fleet);
  const answers = await Promise.all(up.map((each) => fleet.guestCall(each, "hostHas", needed).catch(() => undefined)));
  const hostsWith = (has: boolean | undefined) => up.filter((_, index) => answers[index]?.has === has);
  return { having: hostsWith(true), lacking: hostsWith(false), unknown: [...hostsWith(undefined), ...away] };
}

/**
 * Refuses something that the guest's host lacks, because the guest could not start again.
 * Returns a warning of other such hosts.
 * @param host undefined for a new guest, which needs any one host that may have it
 */
export async function requireOnHosts(
  needed: Needed,
  { name: guest, host, fleet }: { readonly name: string; readonly host?: string; readonly fleet: FleetAccess },
): Promise<readonly string[]> {
  const { having, lacking, unknown } = await hostsLacking(needed, fleet);
  const what = `the ${needed.kind === "network" ? "active network" : needed.kind} ${needed.name}`;
  if (host === undefined ? having.length + unknown.length === 0 : !having.includes(host))
    throw refusal(`${what} was not found on ${host ?? "any host"}`, `Provide it on every host that may run ${guest}.`);
  const others = [...lacking, ...unknown].join(", ");
  return others === "" ? [] : [`warning: ${what} was not found on ${others}; ${guest} can run only where it exists.`];
}

/**
 * Asks each reachable host what an earlier guest of this name has left.
 * @param builtOn the class of the hosts that would build a disk for the name
 */
export async function findKeptDisks(guest: string, fleet: FleetAccess, builtOn?: string) {
  const { up, away } = await guestHosts(fleet);
  const builds = (host: string) => builtOn !== undefined && (host === builtOn || !up.includes(builtOn));
  const ask = (host: string) =>
    fleet.guestCall(host, "keptDisks", { guest, isBuilt: builds(host) }).then(
      (kept) => [{ host, ...kept }],
      // An older or stalled host must not keep the fleet from creating guests. The others answer for its records.
      () => [],
    );
  const answers = (await Promise.all(up.map(ask))).flat();
  const unchecked = [...up, ...away].filter((host) => builds(host) && !answers.some((each) => each.host === host));
  return { answers, unchecked, disks: [...new Set(answers.flatMap(({ recorded }) => recorded))] };
}

/** Returns those disks of a former guest that some host has not found to be gone. */
export async function keptDisksOf({ name, disks }: KnownGuest, fleet: FleetAccess): Promise<readonly string[]> {
  const { answers } = await findKeptDisks(name, fleet);
  const kept = answers.flatMap(({ recorded, displaced = [] }) => [...recorded, ...displaced]);
  return disks.filter((disk) => kept.includes(disk));
}

/**
 * Names the kept disks of an earlier guest, whose name goes to a guest with disks of its own.
 * @param xml the guest's definition, if it may continue on those disks
 */
export async function keptRecordWarnings(name: string, fleet: FleetAccess, xml = ""): Promise<string[]> {
  const own = disksOf(xml).flatMap(chainOf);
  const disks = (await findKeptDisks(name, fleet)).disks.filter((disk) => !own.includes(disk));
  const warning = `An earlier guest named ${name} keeps ${disks.join(", ")}; see \`berth get former-guests\`.`;
  return disks.length === 0 ? [] : [warning];
}

/**
 * Refuses a new guest that would start on a file that is not its own. Returns the name of its disk if an earlier guest
 * has the usual one, and a warning of the hosts that may have such a file and have not answered.
 * @param id undefined if the guest gets no id
 */
export async function avoidKeptDisks(
  { name, pool, image, hostClass }: NewGuest,
  id: string | undefined,
  fleet: FleetAccess,
) {
  const { answers, unchecked, disks } = await findKeptDisks(name, fleet, pool === undefined ? hostClass : undefined);
  const result = `${name} would start from it instead of ${image === undefined ? "the installer" : "the image"}`;
  const kept = [...new Set([...disks, ...answers.flatMap((each) => each.displaced ?? [])])];
  // Without an id, the promise would look like a rollback.
  if (kept.length > 0 && id === undefined)
    throw refusal(
      `${kept[0]} already exists as the disk of an earlier guest named ${name}, and ${result}`,
      `Choose another name, or delete that disk; see \`berth get former-guests\`. With --push, a fleet whose hosts are all upgraded gives ${name} a disk of its own.`,
    );
  const notes = disks.map((disk) => `An earlier guest named ${name} keeps ${disk}; see \`berth get former-guests\`.`);
  const isUsed = kept.length > 0 || fleet.backups?.hasEarlierGuest(name) === true;
  if (id !== undefined && isUsed)
    return { notes, ...(pool === undefined && { diskFile: `${name}-${id.slice(0, 8)}.qcow2` }) };
  const taken = answers.find(({ files }) => files.length > 0);
  if (taken !== undefined)
    throw new AgentError("REFUSED", `${taken.files[0]} already exists on ${taken.host}, and ${result}`, {
      remedy: "Choose another name, or move that file away.",
    });
  const warning = `warning: ${unchecked.join(", ")} could not be checked for an earlier disk named ${name}.qcow2. If the first start finds one there, ${result}.`;
  return { notes: unchecked.length === 0 ? [] : [warning] };
}
