import { childrenNamed, descend } from "@berth/domain-xml";
import type { DomainState } from "@berth/model";
import { type ManagedObject, nameOf, type ObjectProperties, textAt, textIn } from "./vsphere-objects.ts";

export interface ListedGuest {
  readonly name: string;
  /** Empty if the machine's configuration cannot be read. */
  readonly uuid: string;
  readonly state: DomainState;
  /** Present if and only if the state is `unknown`. */
  readonly unknownReason?: string;
  readonly vcpus: number;
  readonly memoryKib: number;
  readonly object: ManagedObject;
  readonly host: string;
  /** The `.vmx` file's name without the extension, which renaming the machine does not change. Empty if unknown. */
  readonly fileStem: string;
  readonly isTemplate: boolean;
  /** Whether the machine is the standby of a Fault Tolerance pair, which has the same name as its primary. */
  readonly isSecondary: boolean;
}

export interface GuestScope {
  /** The datacenter and the IDs of its machines. Absent for a standalone ESX host, which has only one datacenter. */
  readonly datacenter?: { readonly name: string; readonly machines: ReadonlySet<string> } | undefined;
  readonly compute?: { readonly name: string; readonly hosts: ReadonlySet<string> } | undefined;
}

export const questionPath = "runtime.question";
const filePath = "summary.config.vmPathName";

export const listPaths = [
  "name",
  "config.uuid",
  "config.template",
  "config.ftInfo.role",
  "config.hardware.numCPU",
  "config.hardware.memoryMB",
  "runtime.powerState",
  "runtime.connectionState",
  "runtime.host",
  questionPath,
  filePath,
] as const;

const states: Readonly<Record<string, DomainState>> = {
  poweredOn: "running",
  poweredOff: "shutoff",
  // A suspended guest resumes from its memory file, so it corresponds to a paused guest on other hypervisors.
  suspended: "paused",
};

/** Explanations for the connection states in which `runtime.powerState` is only the last state that vSphere saw. */
const connectionFaults: Readonly<Record<string, string>> = {
  disconnected: "vCenter has no connection to its host; reconnect the host",
  orphaned: "its host no longer has it registered; register it again, or remove it from the inventory",
  inaccessible: "its configuration files cannot be reached; restore access to its datastore",
  invalid: "its configuration file cannot be read; repair the .vmx file and reload it",
};

/** @throws VsphereFault if the name cannot be read, since the machine could then be any guest */
export function listedGuest(found: ObjectProperties): ListedGuest {
  const nameFault = found.missing.get("name");
  if (nameFault !== undefined) throw nameFault;
  const guest = {
    name: guestName(found),
    uuid: textAt(found, "config.uuid").toLowerCase(),
    state: states[textAt(found, "runtime.powerState")] ?? "unknown",
    vcpus: Number(textAt(found, "config.hardware.numCPU")),
    memoryKib: Number(textAt(found, "config.hardware.memoryMB")) * 1024,
    object: found.object,
    host: textAt(found, "runtime.host"),
    fileStem: stemOf(textAt(found, filePath)) ?? "",
    isTemplate: textAt(found, "config.template") === "true",
    isSecondary: Number(textAt(found, "config.ftInfo.role")) > 1,
  };
  const reason =
    whyUnreliable(found) ?? (guest.state === "unknown" ? "vSphere reports no known power state" : undefined);
  return reason === undefined ? guest : unknown(guest, reason);
}

export function whyUnreliable(found: ObjectProperties): string | undefined {
  const connection = textAt(found, "runtime.connectionState");
  if (connection !== "connected" && connection !== "")
    return `vSphere reports it as ${connection}: ${connectionFaults[connection] ?? "check it in vSphere"}`;
  const [missing] = found.missing;
  if (missing !== undefined) return `vSphere cannot read its ${missing[0]}: ${missing[1].message}`;
  if (connection === "" || textAt(found, "config.uuid") === "")
    return "vSphere reports no configuration for it, as while it is being created";
  return pendingQuestion(found);
}

/** A question blocks its guest. Berth never answers, since a wrong answer can change its identity or lose data. */
export function pendingQuestion({ properties }: ObjectProperties): string | undefined {
  const question = properties.get(questionPath);
  if (question === undefined) return undefined;
  const choices = childrenNamed(descend(question, "choice") ?? question, "choiceInfo");
  const labels = choices.map((choice) => textIn(choice, "summary") || textIn(choice, "label")).join(", ");
  const text = textIn(question, "text").replace(/\s+/g, " ");
  return `the guest waits at the question "${text}"${labels === "" ? "" : ` (${labels})`}; answer it in vSphere`;
}

/** A host that cannot read a machine's configuration lists it as "Unknown", or under the path of that file. */
function guestName(found: ObjectProperties): string {
  const name = nameOf(found);
  if (textAt(found, "config.uuid") !== "") return name;
  return stemOf(placeholderName.test(name) ? textAt(found, filePath) : name) ?? name;
}

const placeholderName = /^(Unknown( \d+)?)?$/;
const stemOf = (path: string) => /(?:\/|\] )([^/]+)\.vmx$/.exec(path)?.[1];

export function mayBeGuest({ uuid, name, fileStem }: ListedGuest, guest: string): boolean {
  return uuid === "" && (fileStem === guest || (fileStem === "" && placeholderName.test(name)));
}

/** Excludes templates. Names are unique only within a folder, and a guest can be moved out of the scope. */
export function guestsByName(all: readonly ListedGuest[], scope: GuestScope): ReadonlyMap<string, ListedGuest> {
  const guests = all.filter(({ isTemplate }) => !isTemplate);
  const groups = [...Map.groupBy(guests, ({ name }) => name)];
  return new Map(groups.map(([name, sameName]) => [name, chooseAmong(sameName, scope)]));
}

function chooseAmong(all: readonly ListedGuest[], scope: GuestScope): ListedGuest {
  const sameName = all.filter(({ isSecondary }) => !isSecondary);
  if (sameName.length === 0)
    return unknown(all[0] as ListedGuest, "vSphere lists only its Fault Tolerance secondary; check the primary");
  const inside = sameName.filter((guest) => violatedScope(guest, scope) === undefined);
  const outside = sameName.filter((guest) => !inside.includes(guest));
  const ids = (guests: readonly ListedGuest[]) => guests.map(({ object }) => object.id).join(", ");
  const [guest, second] = inside;
  if (guest === undefined) {
    const remedy = "move it there, rename it if it is another guest, or change the URI";
    const first = outside[0] as ListedGuest;
    return unknown(first, `it is outside ${violatedScope(first, scope)} (${ids(outside)}); ${remedy}`);
  }
  if (second !== undefined)
    return unknown(guest, `vSphere has ${inside.length} guests of this name (${ids(inside)}); rename all but one`);
  const copies = outside.filter(({ uuid, state }) => (uuid === guest.uuid || uuid === "") && state !== "shutoff");
  const [copy] = copies;
  if (copy === undefined) return guest;
  const where = `outside ${violatedScope(copy, scope)} (${ids(copies)})`;
  return unknown(guest, `a copy of it may be running ${where}; remove or rename one`);
}

function violatedScope({ object, host }: ListedGuest, { datacenter, compute }: GuestScope): string | undefined {
  if (datacenter?.machines.has(object.id) === false) return `the datacenter ${datacenter.name}`;
  // A machine with an unknown host may be inside the scope.
  return host !== "" && compute?.hosts.has(host) === false ? compute.name : undefined;
}

function unknown(guest: ListedGuest, unknownReason: string): ListedGuest {
  return { ...guest, state: "unknown", unknownReason };
}
