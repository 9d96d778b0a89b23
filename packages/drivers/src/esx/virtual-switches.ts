import {
  childNamed,
  childrenNamed,
  elementsOf,
  guestUuid,
  newElement,
  textOf,
  type VirtualSwitch,
  type XmlElement,
} from "@berth/domain-xml";
import type { ObservedNetwork } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { type ManagedObject, objectIn, textIn } from "./vsphere-objects.ts";
import type { VsphereSession } from "./vsphere-session.ts";

/** Initial number of ports of a switch; the host adds more as guests need them. */
const portsMin = 128;

export class VirtualSwitches {
  readonly #session: VsphereSession;
  #system: Promise<ManagedObject | undefined> | undefined;

  constructor(session: VsphereSession) {
    this.#session = session;
  }

  async list(): Promise<readonly VirtualSwitch[]> {
    const system = await this.#networkSystem();
    if (system === undefined) return [];
    const [found] = await this.#session.retrieve([system], system.type, [
      "networkInfo.vswitch",
      "networkInfo.portgroup",
    ]);
    const [switches, groups] = ["vswitch", "portgroup"].map((name) => {
      return elementsOf(found?.properties.get(`networkInfo.${name}`) ?? newElement(name));
    });
    const portGroups = (groups ?? []).map((group) => childNamed(group, "spec") ?? group);
    return (switches ?? []).map((each) => {
      const name = textIn(each, "name");
      const bridge = childNamed(childNamed(each, "spec") ?? each, "bridge");
      const own = portGroups.filter((group) => textIn(group, "vswitchName") === name);
      return {
        name,
        uplinks: bridge === undefined ? [] : childrenNamed(bridge, "nicDevice").map(textOf),
        portGroups: own.map((group) => ({ name: textIn(group, "name"), vlan: Number(textIn(group, "vlanId")) })),
      };
    });
  }

  /** vSphere gives a switch no UUID, so one is derived from the host's name and the switch's name. */
  uuidOf(name: string): string {
    return guestUuid(name, `switch of ${this.#session.target.host}`);
  }

  observed({ name }: VirtualSwitch): ObservedNetwork {
    return { name, uuid: this.uuidOf(name), active: true, persistent: true, autostart: true, alwaysActive: true };
  }

  /** @throws AgentError CHANGE_WAITS for a change that would disrupt connected guests */
  async define(wanted: VirtualSwitch): Promise<void> {
    const system = await this.#networkSystem();
    if (system === undefined) {
      throw new AgentError("OPERATION_FAILED", "a vCenter with several hosts has no virtual switches of its own", {
        remedy: "name one ESX host for type esx, or make a distributed switch in vSphere",
      });
    }
    const current = (await this.list()).find(({ name }) => name === wanted.name);
    const named = newElement("vswitchName", {}, [wanted.name]);
    if (current === undefined) await this.#session.call("AddVirtualSwitch", system, [named, switchSpec(wanted)]);
    else refuseChange(current, wanted);
    const existing = new Set(current?.portGroups.map(({ name }) => name));
    for (const { name, vlan } of wanted.portGroups.filter((group) => !existing.has(group.name))) {
      const spec = newElement("portgrp", {}, [
        newElement("name", {}, [name]),
        newElement("vlanId", {}, [String(vlan)]),
        named,
        newElement("policy"),
      ]);
      await this.#session.call("AddPortGroup", system, [spec]);
    }
    const kept = new Set(wanted.portGroups.map(({ name }) => name));
    for (const { name } of current?.portGroups.filter((group) => !kept.has(group.name)) ?? [])
      await this.#removeGroup(name);
  }

  /** Removes a switch and its port groups. vSphere refuses while a guest is connected. */
  async remove(name: string): Promise<void> {
    const [system, current] = [await this.#networkSystem(), (await this.list()).find((each) => each.name === name)];
    if (system === undefined || current === undefined) return;
    for (const group of current.portGroups) await this.#removeGroup(group.name);
    await this.#session.call("RemoveVirtualSwitch", system, [newElement("vswitchName", {}, [name])]);
  }

  async #removeGroup(name: string): Promise<void> {
    const system = await this.#networkSystem();
    if (system !== undefined) await this.#session.call("RemovePortGroup", system, [newElement("pgName", {}, [name])]);
  }

  #networkSystem(): Promise<ManagedObject | undefined> {
    const find = async () => {
      const path = "configManager.networkSystem";
      const [host, another] = await this.#session.retrieveAll("HostSystem", [path], undefined, { partial: true });
      if (host === undefined || another !== undefined) return undefined;
      const system = host.properties.get(path);
      if (system !== undefined) return objectIn(system);
      throw host.missing.get(path) ?? new AgentError("OPERATION_FAILED", "vSphere cannot read its host's networks");
    };
    this.#system ??= find().catch((error: unknown) => {
      this.#system = undefined;
      throw error;
    });
    return this.#system;
  }
}

/** Rejects changes of a switch's NICs or VLANs. They can disconnect guests, so they are left to the operator. */
function refuseChange(current: VirtualSwitch, wanted: VirtualSwitch): void {
  const vlans = new Map(current.portGroups.map(({ name, vlan }) => [name, vlan]));
  const moved = wanted.portGroups.find(({ name, vlan }) => vlans.has(name) && vlans.get(name) !== vlan);
  const what =
    current.uplinks.join() === wanted.uplinks.join()
      ? moved && `the VLAN of port group ${moved.name}`
      : "the NICs of a switch";
  if (what !== undefined)
    throw new AgentError(
      "CHANGE_WAITS",
      `changing ${what} would disconnect guests: change it in vSphere, or delete and recreate the network`,
    );
}

function switchSpec({ uplinks }: VirtualSwitch): XmlElement {
  const nics = uplinks.map((name) => newElement("nicDevice", {}, [name]));
  return newElement("spec", {}, [
    newElement("numPorts", {}, [String(portsMin)]),
    nics.length === 0 ? undefined : newElement("bridge", { "xsi:type": "HostVirtualSwitchBondBridge" }, nics),
  ]);
}
