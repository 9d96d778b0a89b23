import { childNamed, type Machine, newElement, textOf, type XmlElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { GuestScope } from "./guest-listing.ts";
import type { NicBacking } from "./machine-changes.ts";
import { datastoreOf } from "./machine-changes.ts";
import { type ManagedObject, nameOf, type ObjectProperties, objectIn, textAt } from "./vsphere-objects.ts";
import type { VsphereSession } from "./vsphere-session.ts";

export interface GuestLocation {
  readonly folder: ManagedObject;
  readonly pool: ManagedObject;
  readonly host?: ManagedObject;
  readonly datastore: string;
}

interface DistributedGroup {
  readonly name: string;
  readonly key: string;
  readonly switchUuid: string;
}

export class VsphereLocations {
  readonly #session: VsphereSession;
  #datacenter: Promise<ObjectProperties> | undefined;
  #groups: Promise<readonly DistributedGroup[]> | undefined;

  constructor(session: VsphereSession) {
    this.#session = session;
  }

  /** @throws AgentError OPERATION_FAILED if the URI does not identify exactly one datacenter */
  async datacenter(): Promise<ManagedObject> {
    return (await this.#findDatacenter()).object;
  }

  async forGuest(machine: Machine): Promise<GuestLocation> {
    const datacenter = await this.#findDatacenter();
    const folder = objectIn(datacenter.properties.get("vmFolder") ?? none);
    const { compute, host } = await this.#compute();
    const [file] = machine.drives.flatMap((drive) => drive.file ?? []);
    return {
      folder,
      pool: objectIn(compute.properties.get("resourcePool") ?? none),
      ...(host === undefined ? {} : { host: host.object }),
      datastore: file === undefined ? await this.#emptiestDatastore(datacenter.object) : datastoreOf(file),
    };
  }

  /** Not cached, since guests move, and hosts join and leave clusters. */
  async scope(): Promise<GuestScope> {
    const [datacenter, compute] = await Promise.all([this.#datacenterScope(), this.#computeScope()]);
    return { datacenter, compute };
  }

  async #datacenterScope(): Promise<GuestScope["datacenter"]> {
    const datacenter = await this.#findDatacenter();
    if (!this.#session.isVcenter) return undefined;
    const machines = await this.#session.retrieveAll("VirtualMachine", ["name"], datacenter.object, partial);
    return { name: nameOf(datacenter), machines: new Set(machines.map(({ object }) => object.id)) };
  }

  async #computeScope(): Promise<GuestScope["compute"]> {
    const name = this.#session.target.compute;
    if (name === undefined) return undefined;
    const { hosts } = await this.#compute();
    return { name, hosts: new Set(hosts.map(({ object }) => object.id)) };
  }

  /** @throws AgentError OPERATION_FAILED if there is no such datastore */
  async browserOf(datastore: string): Promise<ManagedObject> {
    const all = await this.#session.retrieveAll("Datastore", ["name", "browser"], await this.datacenter(), partial);
    const browser = all.find((store) => nameOf(store) === datastore)?.properties.get("browser");
    if (browser !== undefined) return objectIn(browser);
    throw new AgentError("OPERATION_FAILED", `vSphere has no readable datastore "${datastore}"`, {
      remedy: `use one of ${all.map(nameOf).join(", ")}`,
    });
  }

  async networkNames(): Promise<ReadonlyMap<string, string>> {
    return new Map((await this.#distributed()).map(({ key, name }) => [key, name]));
  }

  async nicBacking(): Promise<NicBacking> {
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

  async #findDatacenter(): Promise<ObjectProperties> {
    const find = async () => {
      const all = await this.#session.retrieveAll("Datacenter", ["name", "vmFolder"]);
      return exactlyOne("datacenter", this.#session.target.datacenter, all);
    };
    this.#datacenter ??= find().catch((error: unknown) => {
      this.#datacenter = undefined;
      throw error;
    });
    return this.#datacenter;
  }

  /** The URI names a cluster, a standalone host (a compute resource of the same name), or one `host` of a cluster. */
  async #compute() {
    const datacenter = await this.datacenter();
    const [computes, hosts] = await Promise.all([
      this.#session.retrieveAll("ComputeResource", ["name", "resourcePool"], datacenter),
      this.#session.retrieveAll("HostSystem", ["name", "parent"], datacenter),
    ]);
    const name = this.#session.target.compute;
    const isCompute = computes.some((compute) => nameOf(compute) === name);
    const host = isCompute ? undefined : hosts.find((each) => nameOf(each) === name);
    const candidates = computes.filter(({ object }) => host === undefined || object.id === textAt(host, "parent"));
    const compute = exactlyOne("host or cluster", host === undefined ? name : undefined, candidates);
    const members = hosts.filter((each) => textAt(each, "parent") === compute.object.id);
    return { compute, host, hosts: host === undefined ? members : [host] };
  }

  async #emptiestDatastore(datacenter: ManagedObject): Promise<string> {
    const stores = await this.#session.retrieveAll("Datastore", ["name", "summary"], datacenter, partial);
    const sized = stores.flatMap((store) => {
      const summary = store.properties.get("summary") ?? none;
      const isAccessible = textOf(childNamed(summary, "accessible") ?? none) === "true";
      return isAccessible
        ? [{ name: nameOf(store), free: Number(textOf(childNamed(summary, "freeSpace") ?? none)) }]
        : [];
    });
    const [first] = sized.toSorted((left, right) => right.free - left.free || left.name.localeCompare(right.name));
    if (first === undefined) throw new AgentError("OPERATION_FAILED", "no datastore of vSphere can be reached");
    return first.name;
  }

  /** Only a vCenter has distributed port groups. The cache expires, because an administrator may add groups. */
  #distributed(): Promise<readonly DistributedGroup[]> {
    if (!this.#session.isVcenter) return Promise.resolve([]);
    const forget = () => {
      this.#groups = undefined;
    };
    if (this.#groups === undefined) {
      this.#groups = this.#findDistributed();
      this.#groups.then(() => setTimeout(forget, groupsTtlMs).unref(), forget);
    }
    return this.#groups;
  }

  async #findDistributed(): Promise<readonly DistributedGroup[]> {
    // Another datacenter may have port groups of the same names.
    const datacenter = await this.datacenter();
    const [groups, switches] = await Promise.all([
      this.#session.retrieveAll(
        "DistributedVirtualPortgroup",
        ["name", "key", "config.distributedVirtualSwitch"],
        datacenter,
      ),
      this.#session.retrieveAll("DistributedVirtualSwitch", ["uuid"], datacenter),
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

/** Cache lifetime of the distributed port groups: two convergence runs. */
const groupsTtlMs = 60_000;

const none: XmlElement = newElement("none");
/** One unreadable object must not fail the query for the others. */
const partial = { partial: true };

function exactlyOne(what: string, name: string | undefined, all: readonly ObjectProperties[]): ObjectProperties {
  const fitting = name === undefined ? all : all.filter((each) => nameOf(each) === name);
  const [first] = fitting;
  if (first !== undefined && fitting.length === 1) return first;
  const names = all.map(nameOf).join(", ");
  const why = `has ${first === undefined ? "no" : "more than one"} ${what}${name === undefined ? "" : ` "${name}"`}`;
  throw new AgentError("OPERATION_FAILED", `vSphere ${why}${names === "" ? "" : `; there are ${names}`}`, {
    remedy: "name it in the URI: esx://HOST/DATACENTER/HOST-OR-CLUSTER",
  });
}
