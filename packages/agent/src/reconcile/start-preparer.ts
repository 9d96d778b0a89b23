import type { GuestId } from "@berth/claims";
import type { DefinitionExchange } from "../definitions/definition-exchange.ts";
import type { HostContext } from "../host/host-context.ts";
import type { FleetPass } from "../pass/fleet-pass.ts";

interface Dependencies extends Pick<HostContext, "policy"> {
  readonly definitions: Pick<DefinitionExchange, "apply">;
  readonly passes: Pick<FleetPass, "prepare">;
}

/** Puts a guest's definition, disks and networks in place. Every start by the agent passes through here. */
export class StartPreparer {
  readonly #deps: Dependencies;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  async prepare(guest: GuestId): Promise<void> {
    const { policy, definitions, passes } = this.#deps;
    if (policy.isManaged(guest)) return;
    await definitions.apply(guest);
    await passes.prepare(guest);
  }
}
