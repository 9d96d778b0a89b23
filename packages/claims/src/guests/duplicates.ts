/** The same UUID on two hosts raises an alarm, even for guests that no policy promises. */
import type { Now } from "../time.ts";
import type { GuestId } from "../types.ts";
import { hostsRunning } from "./adverts.ts";
import type { ControllerContext } from "./context.ts";

/** Which duplicates were told already: an alarm is raised once for each set of hosts. */
export class DuplicateWatch {
  readonly #context: ControllerContext;
  readonly #told = new Map<string, string>();

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  /** Something was heard or seen of this UUID. */
  look(uuid: string, guest: GuestId, now: Now): void {
    const hosts = hostsRunning(this.#context, uuid, now).join(", ");
    if (!hosts.includes(", ")) {
      this.#told.delete(uuid);
      return;
    }
    if (this.#told.get(uuid) === hosts) return;
    this.#told.set(uuid, hosts);
    this.#context.outbox.note({ level: "alarm", code: "DUPLICATE_GUEST", guest, text: `${uuid} runs on ${hosts}` });
  }
}
