import type { Server } from "node:http";
import { reasonOf } from "@berth/runtime/agent-error";
import type { AgentLog } from "@berth/runtime/process/agent-log";
import { closeServer } from "./http-connection.ts";

/** A socket whose group can change while the agent runs. A change ends the connections of the former group. */
export class GroupSocket {
  /** Never rejects, because the guests matter more than this socket. */
  settled: Promise<void> = Promise.resolve();
  readonly #serve: (group: string) => Promise<Server>;
  readonly #log: AgentLog;
  #server: Server | undefined;
  #isClosed = false;
  #group = "";

  constructor(serve: (group: string) => Promise<Server>, log: AgentLog) {
    [this.#serve, this.#log] = [serve, log];
  }

  /** Without a group, there is no socket. */
  openTo(wanted: string | null | undefined): void {
    const group = this.#isClosed ? "" : (wanted ?? "");
    if (group === this.#group) return;
    this.#group = group;
    this.settled = this.settled
      .then(async () => {
        if (this.#server !== undefined) await closeServer(this.#server);
        this.#server = undefined;
        if (group !== "") this.#server = await this.#serve(group);
      })
      .catch((error: unknown) =>
        this.#log.warn("SOCKET_GROUP", `the group ${group} has no socket: ${reasonOf(error)}`),
      );
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.openTo("");
    return this.settled;
  }
}
