/** Calls between simulated agents about jobs. Like the agent's, a call ends with its connection or after a timeout. */

import { call, type Outcome, run, type Task, type Timers } from "@berth/records/task";
import { PortError } from "../data/port-error.ts";

export type JobNotice<Server = never> =
  | { readonly kind: "job-call"; readonly id: number; serve(server: Server): Task<unknown> }
  | { readonly kind: "job-answer"; readonly id: number; readonly outcome: Outcome<unknown> };

interface Ports<Server> {
  readonly self: string;
  readonly timers: Timers;
  readonly server: Server;
  isConnected(host: string): boolean;
  send(to: string, notice: JobNotice<Server>): void;
}

export class JobCalls<Server> {
  readonly #ports: Ports<Server>;
  readonly #pending = new Map<number, { readonly host: string; end(outcome: Outcome<unknown>): void }>();
  #lastId = 0;

  constructor(ports: Ports<Server>) {
    this.#ports = ports;
  }

  /** @param serve runs on `host`, which may be this host */
  call<Value>(host: string, timeoutMs: number, serve: (server: Server) => Task<Value>): Task<Value> {
    const { self, server, timers, isConnected, send } = this.#ports;
    if (host === self) return serve(server);
    return call((done) => {
      if (!isConnected(host)) return done(unreachable(host));
      const id = ++this.#lastId;
      const cancel = timers.after(timeoutMs, () => end(unreachable(host)));
      const end = (outcome: Outcome<unknown>): void => {
        cancel();
        if (this.#pending.delete(id)) done(outcome as Outcome<Value>);
      };
      this.#pending.set(id, { host, end });
      send(host, { kind: "job-call", id, serve });
    });
  }

  onNotice(from: string, notice: JobNotice<Server>): void {
    const { server, send } = this.#ports;
    const { id } = notice;
    if (notice.kind === "job-call")
      run(notice.serve(server), (outcome) => send(from, { kind: "job-answer", id, outcome }));
    else if (this.#pending.get(id)?.host === from) this.#pending.get(id)?.end(notice.outcome);
  }

  onPeerDown(host: string): void {
    for (const pending of [...this.#pending.values()]) if (pending.host === host) pending.end(unreachable(host));
  }
}

function unreachable(host: string): Outcome<never> {
  return { ok: false, error: new PortError(`${host} is not responding`) };
}
