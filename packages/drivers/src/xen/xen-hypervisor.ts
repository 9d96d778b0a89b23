/** libvirt's libxl driver defines and starts guests and manages their networks; their state is read from Xen. */

import { freemem } from "node:os";
import type { GuestMemory, Observation, ObservedDomain } from "@berth/model";
import type { Step } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { Hypervisor, PollOptions } from "../hypervisor.ts";
import { LibvirtBasedHypervisor } from "../libvirt/libvirt-based-hypervisor.ts";
import { XenSteps } from "./xen-steps.ts";
import { domainOf, type XenDomain, Xl } from "./xl.ts";

/** Cache lifetime of Xen's memory figures, as long as the set of running guests is unchanged. */
const memoryCacheMs = 30_000;

export class XenHypervisor extends LibvirtBasedHypervisor {
  readonly #xl: Xl;
  readonly #steps: XenSteps;
  /** Names of Xen guests that libvirt did not list at the last poll. */
  #unmanaged: readonly string[] = [];
  #info = { text: "", runs: "", untilMs: 0 };

  constructor({ libvirt, xl = new Xl() }: { readonly libvirt: Hypervisor; readonly xl?: Xl }) {
    super(libvirt);
    this.#xl = xl;
    this.#steps = new XenSteps({ libvirt, xl });
  }

  /** Corrects libvirt's observation, which includes dom0 and misses pauses and starts made with `xl`. */
  async observe(options?: PollOptions): Promise<Observation> {
    const { domains, networks } = await this.libvirt.observe(options);
    const xenDomains = await this.#xl.domains();
    const unknown = new Set(xenDomains);
    const known = domains.flatMap((domain): ObservedDomain[] => {
      if (domain.run === 0) return [];
      const own = domainOf(xenDomains, domain.name, domain.uuid);
      if (own !== undefined) unknown.delete(own);
      if (own === undefined || own.state === "ended") return [domain];
      const { unknownReason: _reason, ...rest } = domain;
      return [{ ...rest, state: own.state, run: own.id }];
    });
    this.#unmanaged = [...unknown].map(({ name }) => name);
    return { domains: [...known, ...[...unknown].map(asTransient)], networks, memory: await this.#memory(xenDomains) };
  }

  override domainXml: Hypervisor["domainXml"] = async (names, view, options) => {
    const results = await this.libvirt.domainXml(names, view, options);
    const why = "it was created with xl, and libvirt has no definition of it: `virsh define` it, or shut it down once";
    const unmanaged = this.#unmanaged.filter((name) => names.includes(name) && !results.texts.has(name));
    const refused = new Map([...results.refused, ...unmanaged.map((name) => [name, why] as const)]);
    return { ...results, refused, withoutDefinition: new Set(unmanaged) };
  };

  async perform(step: Step, signal?: AbortSignal, mayBegin?: () => void): Promise<void> {
    switch (step.kind) {
      case "start-domain":
        return this.#steps.start(step);
      case "suspend-domain":
        return this.#steps.suspend(step);
      case "resume-domain":
        return this.#steps.resume(step, mayBegin);
      case "shutdown-domain":
        return this.#steps.shutDown(step, signal);
      case "destroy-domain":
        return this.#steps.destroy(step);
      default:
        return this.libvirt.perform(step, signal, mayBegin);
    }
  }

  override close(): Promise<void> {
    this.#steps.close();
    return super.close();
  }

  async #memory(xenDomains: readonly XenDomain[]): Promise<GuestMemory> {
    const runs = xenDomains.map(({ id }) => id).join();
    if (runs !== this.#info.runs || performance.now() > this.#info.untilMs)
      this.#info = { text: await this.#xl.info(), runs, untilMs: performance.now() + memoryCacheMs };
    return guestMemory(this.#info.text, xenDomains);
  }
}

function asTransient({ id, name, uuid, state, memoryKib }: XenDomain): ObservedDomain {
  return {
    name,
    uuid,
    run: id,
    persistent: false,
    autostart: false,
    managedSave: false,
    state: state === "ended" ? "shutting-down" : state,
    vcpus: { current: 0, maximum: 0 },
    memoryKib: { current: memoryKib, maximum: memoryKib },
  };
}

/**
 * Computes the memory available to guests from the output of `xl info`. Linux sees only dom0's share. Unless `dom0_mem`
 * fixes that share, dom0 starts with all memory and gives some up for each guest that starts.
 * @param spareKib memory that dom0 could give up
 * @throws AgentError OPERATION_FAILED
 */
export function guestMemory(info: string, guests: readonly XenDomain[], spareKib = freemem() / 1024): GuestMemory {
  const freeMib = /^free_memory\s*: (\d+)$/m.exec(info)?.[1];
  if (freeMib === undefined) throw new AgentError("OPERATION_FAILED", "xl info: the output has no free_memory");
  const isFixed = /^xen_commandline\s*:.*\bdom0[_-]mem=/m.test(info);
  const freeKib = Number(freeMib) * 1024 + (isFixed ? 0 : Math.floor(spareKib));
  return { freeKib, totalKib: guests.reduce((sum, { memoryKib }) => sum + memoryKib, freeKib) };
}
