/** Removes the definitions that a renamed guest has left under its former names on hosts other than its last one. */
import { type GuestId, versionHost } from "@berth/claims";
import type { StartCheck } from "@berth/records/start/start-check";
import { reasonOf } from "@berth/runtime/agent-error";
import type { HostContext } from "../../core/host-context.ts";
import type { Service } from "../../core/service.ts";
import type { GuestMetadata } from "./guest-metadata.ts";

interface Dependencies extends Pick<HostContext, "home" | "ownership" | "eventLog"> {
  readonly startCheck: Pick<StartCheck, "recordOf" | "leftovers">;
  readonly metadata: Pick<GuestMetadata, "removeDefinition">;
  readonly records: { readonly guests: readonly GuestId[] };
}

export class FormerNames implements Service {
  readonly tickMs = 30_000;
  readonly #deps: Dependencies;
  readonly #removing = new Set<string>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  tick(): void {
    for (const guest of this.#deps.records.guests) this.check(guest);
  }

  /** A start on this host deals with the leftovers itself. */
  check(guest: GuestId): void {
    const { home, ownership, startCheck, metadata, eventLog } = this.#deps;
    const record = startCheck.recordOf(guest);
    if (record?.extension?.formerNames === undefined) return;
    if (record.host === versionHost(home.self) || ownership.owns(guest)) return;
    for (const domain of startCheck.leftovers(guest).superseded) {
      if (domain.name === guest || this.#removing.has(domain.name)) continue;
      this.#removing.add(domain.name);
      void metadata
        .removeDefinition(domain)
        .catch((error: unknown) => {
          const text = `the definition of ${guest} under its former name ${domain.name} stays: ${reasonOf(error)}`;
          eventLog.write({ level: "warning", code: "DEFINITION", guest, text });
        })
        .finally(() => this.#removing.delete(domain.name));
    }
  }
}
