import { type GuestType, isCloudType } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { type BerthConfig, uriOf } from "@berth/runtime/config/berth-config";
import { type HypervisorOpener, openHypervisor } from "./driver-table.ts";
import type { Hypervisor } from "./hypervisor.ts";

/** Opens hypervisor connections on first use and caches them by URI. A lost connection is reopened on its next use. */
export class HypervisorConnections {
  readonly #config: BerthConfig;
  readonly #open: HypervisorOpener;
  readonly #byUri = new Map<string, Promise<Hypervisor>>();

  constructor(deps: { readonly config: BerthConfig; readonly open?: HypervisorOpener }) {
    this.#config = deps.config;
    this.#open = deps.open ?? openHypervisor;
  }

  /** Returns the URI that serves a guest type. @throws AgentError HYPERVISOR_UNREACHABLE if none is configured */
  uriOf(type: GuestType): string {
    const uri = uriOf(type, this.#config);
    if (uri !== undefined) return uri;
    throw new AgentError("HYPERVISOR_UNREACHABLE", `no host is configured for type ${type}`, {
      remedy: `set uris.${type} in the configuration, or give --uri ${type}=${isCloudType(type) ? "https://HOST/" : `${type}://HOST/?no_verify=1`}`,
    });
  }

  /** @throws AgentError HYPERVISOR_UNREACHABLE with the hypervisor's own reason */
  async get(uri: string): Promise<Hypervisor> {
    const known = this.#byUri.get(uri);
    if (known !== undefined) {
      const hypervisor = await known.catch(() => undefined);
      if (hypervisor?.alive === true) return hypervisor;
      if (this.#byUri.get(uri) === known) this.#byUri.delete(uri);
      await hypervisor?.close();
    }
    const opening = this.#byUri.get(uri) ?? this.#open(uri, this.#config);
    this.#byUri.set(uri, opening);
    return opening;
  }

  /** Drops a connection without waiting for it to close. The next `get` opens a new one. */
  retire(uri: string): void {
    const known = this.#byUri.get(uri);
    this.#byUri.delete(uri);
    known?.then(
      (hypervisor) => hypervisor.close(),
      () => undefined,
    );
  }

  async close(): Promise<void> {
    const opened = [...this.#byUri.values()];
    this.#byUri.clear();
    await Promise.all(
      opened.map((opening) =>
        opening.then(
          (hypervisor) => hypervisor.close(),
          () => undefined,
        ),
      ),
    );
  }
}
