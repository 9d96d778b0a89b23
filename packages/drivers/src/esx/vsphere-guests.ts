import { type Machine, newElement, textOf, type XmlElement } from "@berth/domain-xml";
import type { DomainState } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { decodeName, type InventoryMachine, machinePaths, readInventory } from "./inventory-machine.ts";
import { type CardBacking, machineChanges } from "./machine-changes.ts";
import { VsphereFault } from "./vsphere-faults.ts";
import type { VspherePlaces } from "./vsphere-places.ts";
import { type ManagedObject, type ObjectProperties, reference, type VsphereSession } from "./vsphere-session.ts";

export interface ListedGuest {
  readonly name: string;
  readonly uuid: string;
  readonly state: DomainState;
  readonly vcpus: number;
  readonly memoryKib: number;
  readonly object: ManagedObject;
}

const listPaths = [
  "name",
  "config.uuid",
  "config.template",
  "config.hardware.numCPU",
  "config.hardware.memoryMB",
  "runtime.powerState",
] as const;

const states: Readonly<Record<string, DomainState>> = {
  poweredOn: "running",
  poweredOff: "shutoff",
  // Its memory is in a file, and the guest goes on from there: what other hypervisors call paused.
  suspended: "paused",
};

/** What vSphere says where a change has to wait for the guest to be off. */
const onlyWhileOff: ReadonlySet<string> = new Set([
  "InvalidPowerState",
  "CpuHotPlugNotSupported",
  "MemoryHotPlugNotSupported",
  "DeviceHotPlugNotSupported",
  "InvalidDeviceOperation",
]);

export class VsphereGuests {
  readonly #session: VsphereSession;
  readonly #places: VspherePlaces;
  #known: ReadonlyMap<string, readonly ListedGuest[]> = new Map();
  /** Changes that a running guest did not take, by its name: each try is an error in vSphere's list of tasks. */
  readonly #waiting = new Map<string, { readonly wanted: string; readonly why: string }>();

  constructor(session: VsphereSession, places: VspherePlaces) {
    this.#session = session;
    this.#places = places;
  }

  /** All of them, without templates. A name that two have is listed once, and nothing is done to it. */
  async list(): Promise<readonly ListedGuest[]> {
    const found = await this.#session.retrieveAll("VirtualMachine", listPaths, await this.#places.datacenter());
    this.#known = Map.groupBy(found.flatMap(listed), ({ name }) => name);
    const first = [...this.#known.values()].flatMap(([guest]) => guest ?? []);
    for (const { name, state } of first) if (state === "shutoff") this.#waiting.delete(name);
    return first;
  }

  /** The guest as it is now. @throws AgentError OPERATION_FAILED where two have that name */
  async find(name: string): Promise<ListedGuest | undefined> {
    const [known] = this.#known.get(name) ?? [];
    const now = known === undefined ? undefined : await this.#lookAgain(known);
    if (now?.name === name) return now;
    await this.list();
    const [found, another] = this.#known.get(name) ?? [];
    if (another === undefined) return found;
    throw new AgentError("OPERATION_FAILED", `vSphere has two guests called '${name}', in two folders`, {
      remedy: "rename one of them in vSphere",
    });
  }

  /** What the guests are made of, those that have vanished left out. */
  async machines(names: readonly string[]): Promise<readonly InventoryMachine[]> {
    if (names.some((name) => !this.#known.has(name))) await this.list();
    const objects = names.flatMap((name) => this.#known.get(name)?.[0]?.object ?? []);
    const networks = await this.#places.networkNames();
    const read = async (wanted: readonly ManagedObject[]) =>
      (await this.#session.retrieve(wanted, "VirtualMachine", machinePaths)).map((each) =>
        readInventory(each, networks),
      );
    try {
      return await read(objects);
    } catch (error) {
      if (!isGone(error)) throw error;
      // One that is gone fails the call for all.
      const each = objects.map((object) => read([object]).catch((one) => (isGone(one) ? [] : Promise.reject(one))));
      return (await Promise.all(each)).flat();
    }
  }

  /** Makes the guest, or changes the one that is there. @throws AgentError CHANGE_WAITS with vSphere's reason */
  async define(wanted: Machine, xml: string, mayBegin: () => void): Promise<void> {
    const guest = await this.find(wanted.name);
    const backing = await this.#places.cardBacking();
    if (guest === undefined) return this.#create(wanted, backing, mayBegin);
    const { name, uuid, state, object } = guest;
    if (wanted.uuid !== undefined && wanted.uuid !== uuid)
      throw new AgentError("OPERATION_FAILED", `guest '${name}' already exists with UUID ${uuid}`);
    const earlier = this.#waiting.get(name);
    if (state !== "shutoff" && earlier?.wanted === xml) throw new AgentError("CHANGE_WAITS", earlier.why);
    const [now] = await this.machines([name]);
    const changes = machineChanges(wanted, now, backing);
    if (changes.length === 0) return;
    mayBegin();
    try {
      await this.#session.task("ReconfigVM_Task", object, [newElement("spec", {}, changes)]);
    } catch (error) {
      const { fault, message } = error as VsphereFault;
      if (state === "shutoff" || !onlyWhileOff.has(fault)) throw error;
      const why = `vSphere changes it while the guest is off: ${message}`;
      this.#waiting.set(name, { wanted: xml, why });
      throw new AgentError("CHANGE_WAITS", why, { cause: error });
    }
  }

  async #create(wanted: Machine, backing: CardBacking, mayBegin: () => void): Promise<void> {
    const { folder, pool, host, datastore } = await this.#places.forGuest(wanted);
    const changes = machineChanges(wanted, undefined, backing);
    // The folder for the guest's own files is made by the server, which finds a free name.
    const files = newElement("files", {}, [newElement("vmPathName", {}, [`[${datastore}]`])]);
    const at = changes.findIndex(({ name }) => name === "numCPUs");
    const config = newElement("config", {}, changes.toSpliced(at, 0, files));
    mayBegin();
    const where = host === undefined ? [] : [reference("host", host)];
    try {
      await this.#session.task("CreateVM_Task", folder, [config, reference("pool", pool), ...where]);
    } catch (error) {
      // Another host, or a person, was faster. With the same UUID it is this guest.
      const isThere = error instanceof VsphereFault && error.fault === "DuplicateName";
      if (!isThere || (await this.find(wanted.name))?.uuid !== wanted.uuid) throw error;
    }
  }

  async #lookAgain({ object }: ListedGuest): Promise<ListedGuest | undefined> {
    try {
      const found = await this.#session.retrieve([object], "VirtualMachine", listPaths);
      return found.flatMap(listed)[0];
    } catch (error) {
      if (isGone(error)) return undefined;
      throw error;
    }
  }
}

function isGone(error: unknown): boolean {
  return error instanceof AgentError && error.code === "NOT_FOUND";
}

function listed({ object, properties }: ObjectProperties): readonly ListedGuest[] {
  const text = (path: string) => textOf(properties.get(path) ?? empty);
  // One that is being made has no configuration yet.
  if (text("config.template") === "true" || text("config.uuid") === "") return [];
  const state = states[text("runtime.powerState")] ?? "no-state";
  const size = {
    vcpus: Number(text("config.hardware.numCPU")),
    memoryKib: Number(text("config.hardware.memoryMB")) * 1024,
  };
  return [{ name: decodeName(text("name")), uuid: text("config.uuid").toLowerCase(), state, ...size, object }];
}

const empty: XmlElement = newElement("none");
