import { type Machine, type MachineDrive, newElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import { guestsByName, type ListedGuest, listedGuest, listPaths, mayBeGuest, whyUnreliable } from "./guest-listing.ts";
import { type InventoryMachine, machinePaths, readInventory } from "./inventory-machine.ts";
import { driveChanges, machineChanges, type NicBacking, refuseDiskLoss } from "./machine-changes.ts";
import type { VsphereDisks } from "./vsphere-disks.ts";
import { isGone, VsphereFault } from "./vsphere-faults.ts";
import type { VsphereLocations } from "./vsphere-locations.ts";
import { type ManagedObject, nameOf, type ObjectProperties, reference } from "./vsphere-objects.ts";
import type { VsphereSession } from "./vsphere-session.ts";
import { runTask } from "./vsphere-tasks.ts";

/** One guest's devices take tens of kilobytes, and a response must fit the XML parser's limit of 1 MiB. */
const machinesPerQuery = 10;

/** Faults by which vSphere reports that a change requires the guest to be off. */
const onlyWhileOff: ReadonlySet<string> = new Set([
  "InvalidPowerState",
  "CpuHotPlugNotSupported",
  "MemoryHotPlugNotSupported",
  "DeviceHotPlugNotSupported",
  "InvalidDeviceOperation",
]);

export class VsphereGuests {
  readonly #session: VsphereSession;
  readonly #locations: VsphereLocations;
  readonly #disks: VsphereDisks;
  #known: ReadonlyMap<string, ListedGuest> = new Map();
  /** Changes rejected for a running guest. They are not retried while it runs, since vSphere lists each failure. */
  readonly #deferred = new Map<string, { readonly wanted: string; readonly why: string }>();

  constructor(session: VsphereSession, locations: VsphereLocations, disks: VsphereDisks) {
    this.#session = session;
    this.#locations = locations;
    this.#disks = disks;
  }

  async list(): Promise<readonly ListedGuest[]> {
    // Read the inventory first, so that a machine created in between does not appear to be outside the scope.
    const all = await this.#inventory();
    this.#known = guestsByName(all, await this.#locations.scope());
    for (const { name, state } of this.#known.values()) if (state === "shutoff") this.#deferred.delete(name);
    return [...this.#known.values()];
  }

  /** @throws AgentError OPERATION_FAILED if the state is unknown, so that no step touches the guest */
  async find(name: string): Promise<ListedGuest | undefined> {
    const known = this.#known.get(name);
    if (known !== undefined && known.state !== "unknown") {
      const [current] = (await this.#read([known.object], listPaths)).map(listedGuest);
      if (current?.name === name && current.host === known.host && current.state !== "unknown" && !current.isTemplate)
        return current;
    }
    const guest = (await this.list()).find((each) => each.name === name);
    if (guest?.unknownReason !== undefined) throw stateUnknown(name, guest.unknownReason);
    return guest;
  }

  /** Guests that no longer exist are in neither of the returned maps. */
  async machines(names: readonly string[]) {
    if (names.some((name) => (this.#known.get(name)?.state ?? "unknown") === "unknown")) await this.list();
    const guests = names.flatMap((name) => this.#known.get(name) ?? []);
    const machines = new Map<string, InventoryMachine>();
    const refused = new Map<string, string>();
    for (const { name, unknownReason } of guests) if (unknownReason !== undefined) refused.set(name, unknownReason);
    const readable = guests.filter(({ name }) => !refused.has(name));
    const networks = await this.#locations.networkNames();
    for (let start = 0; start < readable.length; start += machinesPerQuery) {
      const batch = readable.slice(start, start + machinesPerQuery);
      const objects = batch.map(({ object }) => object);
      for (const found of await this.#read(objects, machinePaths)) {
        const name = batch.find(({ object }) => object.id === found.object.id)?.name ?? nameOf(found);
        const reason = whyUnreliable(found) ?? (nameOf(found) === name ? undefined : "it has just been renamed");
        if (reason === undefined) machines.set(name, readInventory(found, networks));
        else refused.set(name, reason);
      }
    }
    return { machines, refused };
  }

  /** Creates the guest, or reconfigures the existing one. @throws AgentError CHANGE_WAITS with vSphere's reason */
  async define(wanted: Machine, xml: string, mayBegin: () => void, signal: AbortSignal | undefined): Promise<void> {
    const guest = await this.find(wanted.name);
    const backing = await this.#locations.nicBacking();
    if (guest === undefined) return this.#create(wanted, backing, mayBegin, signal);
    const { name, uuid, state, object } = guest;
    if (wanted.uuid !== undefined && wanted.uuid !== uuid)
      throw new AgentError("OPERATION_FAILED", `guest '${name}' already exists with UUID ${uuid}`);
    const earlier = this.#deferred.get(name);
    if (state !== "shutoff" && earlier?.wanted === xml) throw new AgentError("CHANGE_WAITS", earlier.why);
    const { machines, refused } = await this.machines([name]);
    const current = machines.get(name);
    if (current === undefined) throw stateUnknown(name, refused.get(name) ?? "it has just been removed");
    const drives = driveChanges(wanted, current);
    refuseDiskLoss(drives, state === "shutoff");
    const changes = machineChanges(wanted, current, backing);
    if (changes.length === 0) return;
    await this.#checkDisks(drives.attached, signal);
    mayBegin();
    try {
      await runTask(this.#session, "ReconfigVM_Task", object, [newElement("spec", {}, changes)], signal);
    } catch (error) {
      const { fault, message } = error as VsphereFault;
      if (state === "shutoff" || !onlyWhileOff.has(fault)) throw error;
      const why = `vSphere changes it while the guest is off: ${message}`;
      this.#deferred.set(name, { wanted: xml, why });
      throw new AgentError("CHANGE_WAITS", why, { cause: error });
    }
  }

  async #create(wanted: Machine, backing: NicBacking, mayBegin: () => void, signal: AbortSignal | undefined) {
    const { folder, pool, host, datastore } = await this.#locations.forGuest(wanted);
    await this.#checkDisks(wanted.drives, signal);
    if (await this.#existsAlready(wanted)) return;
    const changes = machineChanges(wanted, undefined, backing);
    // The server creates the directory for the guest's files, and picks an unused name for it.
    const files = newElement("files", {}, [newElement("vmPathName", {}, [`[${datastore}]`])]);
    const at = changes.findIndex(({ name }) => name === "numCPUs");
    const config = newElement("config", {}, changes.toSpliced(at, 0, files));
    mayBegin();
    const where = host === undefined ? [] : [reference("host", host)];
    try {
      await runTask(this.#session, "CreateVM_Task", folder, [config, reference("pool", pool), ...where], signal);
    } catch (error) {
      // Another host or an operator created the name first. If the UUID matches, it is the same guest.
      const isDuplicate = error instanceof VsphereFault && error.fault === "DuplicateName";
      if (!isDuplicate || (await this.find(wanted.name))?.uuid !== wanted.uuid) throw error;
    }
  }

  /**
   * Whether the guest has been created since the last lookup. A guest that was renamed or converted to a template is
   * not listed under its name, but still owns its disks.
   *
   * @throws AgentError OPERATION_FAILED if another machine is, or may be, this guest
   */
  async #existsAlready({ name, uuid }: Machine): Promise<boolean> {
    const all = await this.#inventory();
    const other = all.find((each) => each.name === name || each.uuid === uuid || mayBeGuest(each, name));
    if (other === undefined) return false;
    if (other.name === name && other.uuid === uuid && !other.isTemplate) return true;
    const what = `${other.isTemplate ? "template" : "guest"} '${other.name}' (${other.object.id})`;
    const byUuid = other.uuid === uuid ? "has its UUID" : "cannot be read, and may be the same guest";
    const why = other.name === name ? "has its name" : byUuid;
    throw new AgentError("OPERATION_FAILED", `'${name}' is not created, because the ${what} ${why}`, {
      remedy: "restore it in vSphere if it is this guest; otherwise use another name",
    });
  }

  async #checkDisks(drives: readonly MachineDrive[], signal: AbortSignal | undefined): Promise<void> {
    for (const { kind, file } of drives)
      if (kind === "disk" && file !== undefined) await this.#disks.refuseSnapshotBase(file, signal);
  }

  /** Lists the machines of all datacenters, because a guest that was moved to another datacenter still exists. */
  async #inventory(): Promise<readonly ListedGuest[]> {
    const found = await this.#session.retrieveAll("VirtualMachine", listPaths, undefined, { partial: true });
    return found.map(listedGuest);
  }

  async #read(objects: readonly ManagedObject[], paths: readonly string[]): Promise<readonly ObjectProperties[]> {
    try {
      const found = await this.#session.retrieve(objects, "VirtualMachine", paths, { partial: true });
      return found.filter(({ missing }) => ![...missing.values()].some(isGone));
    } catch (error) {
      if (!isGone(error)) throw error;
      // One missing machine fails the whole call, so the machines are queried individually.
      return objects.length === 1 ? [] : (await Promise.all(objects.map((one) => this.#read([one], paths)))).flat();
    }
  }
}

function stateUnknown(name: string, reason: string): AgentError {
  return new AgentError("OPERATION_FAILED", `the state of '${name}' is unknown: ${reason}`);
}
