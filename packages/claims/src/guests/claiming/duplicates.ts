import type { Now } from "../../base/time.ts";
import type { GuestId } from "../../base/types.ts";
import { hostsRunning } from "../adverts.ts";
import type { ControllerContext } from "../context.ts";

/** Raises one alarm for each UUID and set of hosts. */
export class DuplicateWatch {
  readonly #context: ControllerContext;
  readonly #reported = new Map<string, string>();

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  check(uuid: string, guest: GuestId, now: Now): void {
    const hosts = hostsRunning(this.#context, uuid, now).join(", ");
    if (!hosts.includes(", ")) {
      this.#reported.delete(uuid);
      return;
    }
    // An advert under one name does not otherwise cause a local copy under another name to be evaluated.
    for (const { advert } of this.#context.gossip.store.uuid(uuid)) {
      const renamed = advert.guest === guest ? undefined : this.#context.all.get(advert.guest);
      if (renamed?.observed !== undefined) this.#context.touch(renamed);
    }
    if (this.#reported.get(uuid) === hosts) return;
    this.#reported.set(uuid, hosts);
    const text = `${guest} (${uuid}) runs on ${hosts}`;
    this.#context.outbox.log({ level: "alarm", code: "DUPLICATE_GUEST", guest, text });
  }
}
