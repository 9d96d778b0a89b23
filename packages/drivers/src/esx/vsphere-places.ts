/** Where guests are made: the datacenter, what runs them, their files and their networks. Looked up once for a connection. */
import { childNamed, type Machine, newElement, textOf, type XmlElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { CardBacking } from "./machine-changes.ts";
import { datastoreOf } from "./machine-changes.ts";
import { type ManagedObject, type ObjectProperties, objectIn, type VsphereSession } from "./vsphere-session.ts";

export interface GuestPlace {
  readonly folder: ManagedObject;
  readonly pool: ManagedObject;
  readonly host?: ManagedObject;
  readonly datastore: string;
}

/** A port group of a switch that spans hosts. */
interface DistributedGroup {
  readonly name: string;
  readonly key: string;
  readonly switchUuid: string;
}

export class VspherePlaces {
  readonly #session: VsphereSession;
  #datacenter: Promise<ObjectProperties> | undefined;
  #groups: Promise<readonly DistributedGroup[]> | undefined;

  constructor(session: VsphereSession) {
    this.#session = session;
  }

  /** @throws AgentError OPERATION_FAILED where it is not clear which one */
  async datacenter(): Promise<ManagedObject> {
    return (await this.#theDatacenter()).object;
  }

  async forGuest(machine: Machine): Promise<GuestPlace> {
    const datacenter = await this.#theDatacenter();
    const folder = objectIn(datacenter.properties.get("vmFolder") ?? none);
    const computes = await this.#session.retrieveAll("ComputeResource", ["name", "resourcePool"], datacenter.object);
    const { compute } = this.#session.target;
    const host = compute === undefined ? undefined : await this.#hostIn(compute, computes, datacenter.object);
    const wanted = computes.filter(({ object }) => host === undefined || object.id === host.parent);
    const found = theOnly("host or cluster", host === undefined ? compute : undefined, wanted);
    const [file] = machine.drives.flatMap((drive) => drive.file ?? []);
    return {
      folder,
      pool: objectIn(found.properties.get("resourcePool") ?? none),
      ...(host === undefined ? {} : { host: host.object }),
      datastore: file === undefined ? await this.#roomiest(datacenter.object) : datastoreOf(file),
    };
  }

  /** Names of the port groups of distributed switches, by their keys. */
  async networkNames(): Promise<ReadonlyMap<string, string>> {
    return new Map((await this.#distributed()).map(({ key, name }) => [key, name]));
  }

  async cardBacking(): Promise<CardBacking> {
    const groups = await this.#distributed();
    return (network) => {
      const group = groups.find(({ name }) => name === network);
      if (group === undefined)
        return newElement("backing", { "xsi:type": "VirtualEthernetCardNetworkBackingInfo" }, [
          newElement("deviceName", {}, [network]),
        ]);
      return newElement("backing", { "xsi:type": "VirtualEthernetCardDistributedVirtualPortBackingInfo" }, [
        newElement("port", {}, [
          newElement("switchUuid", {}, [group.switchUuid]),
          newElement("portgroupKey", {}, [group.key]),
        ]),
      ]);
    };
  }

  async #theDatacenter(): Promise<ObjectProperties> {
    const find = async () => {
      const all = await this.#session.retrieveAll("Datacenter", ["name", "vmFolder"]);
      return theOnly("datacenter", this.#session.target.datacenter, all);
    };
    this.#datacenter ??= find().catch((error: unknown) => {
      this.#datacenter = undefined;
      throw error;
    });
    return this.#datacenter;
  }

  /** The host of that name in a cluster; a host that stands alone is a compute resource of its own name. */
  async #hostIn(name: string, computes: readonly ObjectProperties[], datacenter: ManagedObject) {
    if (computes.some((compute) => nameOf(compute) === name)) return undefined;
    const hosts = await this.#session.retrieveAll("HostSystem", ["name", "parent"], datacenter);
    const found = hosts.find((host) => nameOf(host) === name);
    return found && { object: found.object, parent: textOf(found.properties.get("parent") ?? none) };
  }

  /** For a guest without a disk. */
  async #roomiest(datacenter: ManagedObject): Promise<string> {
    const stores = await this.#session.retrieveAll("Datastore", ["name", "summary"], datacenter);
    const sized = stores.flatMap((store) => {
      const summary = store.properties.get("summary") ?? none;
      const isThere = textOf(childNamed(summary, "accessible") ?? none) === "true";
      return isThere ? [{ name: nameOf(store), free: Number(textOf(childNamed(summary, "freeSpace") ?? none)) }] : [];
    });
    const [first] = sized.toSorted((left, right) => right.free - left.free || left.name.localeCompare(right.name));
    if (first === undefined) throw new AgentError("OPERATION_FAILED", "no datastore of vSphere can be reached");
    return first.name;
  }

  /** Only a vCenter has such switches. Asked for anew after a while, for an administrator may make one. */
  #distributed(): Promise<readonly DistributedGroup[]> {
    if (!this.#session.isVcenter) return Promise.resolve([]);
    this.#groups ??= this.#findDistributed().finally(() => {
      setTimeout(() => {
        this.#groups = undefined;
      }, groupsKeptMs).unref();
    });
    return this.#groups;
  }

  async #findDistributed(): Promise<readonly DistributedGroup[]> {
    const [groups, switches] = await Promise.all([
      this.#session.retrieveAll("DistributedVirtualPortgroup", ["name", "key", "config.distributedVirtualSwitch"]),
      this.#session.retrieveAll("DistributedVirtualSwitch", ["uuid"]),
    ]);
    const uuids = new Map(
      switches.map(({ object, properties }) => [object.id, textOf(properties.get("uuid") ?? none)]),
    );
    return groups.map((group) => ({
      name: nameOf(group),
      key: textOf(group.properties.get("key") ?? none),
      switchUuid: uuids.get(textOf(group.properties.get("config.distributedVirtualSwitch") ?? none)) ?? "",
    }));
  }
}

/** @default 60 s: two passes */
const groupsKeptMs = 60_000;

const none: XmlElement = newElement("none");
const nameOf = ({ properties }: ObjectProperties) => textOf(properties.get("name") ?? none);

function theOnly(what: string, name: string | undefined, all: readonly ObjectProperties[]): ObjectProperties {
  const fitting = name === undefined ? all : all.filter((each) => nameOf(each) === name);
  const [first] = fitting;
  if (first !== undefined && fitting.length === 1) return first;
  const names = all.map(nameOf).join(", ");
  const why =
    name === undefined ? `has ${all.length === 0 ? "no" : "more than one"} ${what}` : `has no ${what} "${name}"`;
  throw new AgentError("OPERATION_FAILED", `vSphere ${why}${names === "" ? "" : `; there are ${names}`}`, {
    remedy: "name it in the URI: esx://HOST/DATACENTER/HOST-OR-CLUSTER",
  });
}
