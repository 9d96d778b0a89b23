import { childNamed, elementsOf, newElement, textOf } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import { type ManagedObject, objectIn, reference, textAt, textIn } from "./vsphere-objects.ts";
import type { VsphereSession } from "./vsphere-session.ts";

export class AutostartList {
  readonly #session: VsphereSession;

  constructor(session: VsphereSession) {
    this.#session = session;
  }

  async list(): Promise<ReadonlySet<string>> {
    const managers = await this.#managers();
    const found = await this.#session.retrieve([...managers.values()], "HostAutoStartManager", ["config"], partial);
    const entries = found.flatMap(({ properties }) => {
      const config = properties.get("config") ?? newElement("none");
      const isOn = textIn(childNamed(config, "defaults") ?? config, "enabled") === "true";
      return isOn ? elementsOf(config).filter(({ name }) => name === "powerInfo") : [];
    });
    const starting = entries.filter((entry) => textIn(entry, "startAction").toLowerCase() === "poweron");
    return new Set(starting.map((entry) => textIn(entry, "key")));
  }

  /** @throws AgentError OPERATION_FAILED if the guest's host has no autostart list */
  async set(guest: ManagedObject, starts: boolean): Promise<void> {
    const [found] = await this.#session.retrieve([guest], "VirtualMachine", ["runtime.host"]);
    const host = textOf(found?.properties.get("runtime.host") ?? newElement("none"));
    const manager = (await this.#managers()).get(host);
    if (manager === undefined)
      throw new AgentError(
        "OPERATION_FAILED",
        "the guest's host has no autostart list; in a cluster, vSphere HA starts guests",
      );
    const entry = newElement("powerInfo", {}, [
      reference("key", guest),
      ...Object.entries({ ...hostDefaults, startAction: starts ? "powerOn" : "none" }).map(([name, value]) =>
        newElement(name, {}, [value]),
      ),
      newElement("stopDelay", {}, ["-1"]),
      newElement("stopAction", {}, ["systemDefault"]),
    ]);
    // The list takes effect only if autostart is enabled on the host.
    const enable = newElement("defaults", {}, [newElement("enabled", {}, ["true"])]);
    await this.#session.call("ReconfigureAutostart", manager, [
      newElement("spec", {}, starts ? [enable, entry] : [entry]),
    ]);
  }

  async #managers(): Promise<ReadonlyMap<string, ManagedObject>> {
    const paths = ["configManager.autoStartManager", "runtime.connectionState"];
    const all = await this.#session.retrieveAll("HostSystem", paths, undefined, partial);
    const hosts = all.filter((host) => textAt(host, "runtime.connectionState") === "connected");
    return new Map(
      hosts.flatMap(({ object, properties }) => {
        const manager = properties.get("configManager.autoStartManager");
        return manager === undefined ? [] : [[object.id, objectIn(manager)] as const];
      }),
    );
  }
}

/** An unresponsive host must not fail the observation of all other hosts. Its own guests are reported as unknown. */
const partial = { partial: true };

/** Start order and delays are left to the operator: -1 selects the host's defaults. */
const hostDefaults = { startOrder: "-1", startDelay: "-1", waitForHeartbeat: "systemDefault" };
