import type { Observation } from "@berth/model";
import type { Step } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { Hypervisor, PollOptions } from "../hypervisor.ts";

/** Uses libvirt for definitions, disks and events. Subclasses act directly where libvirt's driver is insufficient. */
export abstract class LibvirtBasedHypervisor implements Hypervisor {
  protected readonly libvirt: Hypervisor;

  constructor(libvirt: Hypervisor) {
    this.libvirt = libvirt;
  }

  abstract observe(options?: PollOptions): Promise<Observation>;
  abstract perform(step: Step, signal?: AbortSignal, mayBegin?: () => void): Promise<void>;

  get uri() {
    return this.libvirt.uri;
  }

  get concurrency() {
    return this.libvirt.concurrency;
  }

  get alive() {
    return this.libvirt.alive;
  }

  domainXml: Hypervisor["domainXml"] = (names, view, options) => this.libvirt.domainXml(names, view, options);
  networkXml: Hypervisor["networkXml"] = (names, view, options) => this.libvirt.networkXml(names, view, options);
  readDefinition: Hypervisor["readDefinition"] = (xml) => this.libvirt.readDefinition(xml);
  existingVolumes: Hypervisor["existingVolumes"] = (paths) => this.libvirt.existingVolumes(paths);
  volumeBytes: Hypervisor["volumeBytes"] = (paths) => this.libvirt.volumeBytes(paths);
  efiImages: Hypervisor["efiImages"] = (paths) => this.libvirt.efiImages(paths);
  capabilitiesXml: Hypervisor["capabilitiesXml"] = () => this.libvirt.capabilitiesXml();
  onLifecycle: Hypervisor["onLifecycle"] = (listener) => this.libvirt.onLifecycle(listener);

  async reboot(name: string, force: boolean): Promise<void> {
    if (this.libvirt.reboot === undefined)
      throw new AgentError("OPERATION_INVALID", `${this.uri} cannot reboot guests`);
    await this.libvirt.reboot(name, force);
  }

  close(): Promise<void> {
    return this.libvirt.close();
  }
}

/** Returns the AgentError with which `work` failed, or undefined on success. Other errors are bugs and propagate. */
export async function refusalOf(work: Promise<void>): Promise<AgentError | undefined> {
  try {
    await work;
    return undefined;
  } catch (error) {
    if (error instanceof AgentError) return error;
    throw error;
  }
}
