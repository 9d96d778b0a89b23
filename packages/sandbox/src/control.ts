/**
 * Control protocol of a running simulation: one request and one response, each a line of JSON, over a Unix socket in a
 * private directory. In a `done` response, `did` describes the action and `look` what to watch for.
 */
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { SandboxError } from "./sandbox-error.ts";
import type { SimulationStatus } from "./simulation-status.ts";

export type ControlRequest =
  | { readonly kind: "status" }
  | { readonly kind: "partition"; readonly groups: readonly (readonly string[])[] }
  | { readonly kind: "cut"; readonly from: string; readonly to: string; readonly oneWay: boolean }
  | { readonly kind: "heal" }
  | { readonly kind: "kill"; readonly host: string; readonly what: "power" | "agent" | "dead-man" }
  | { readonly kind: "freeze"; readonly host: string; readonly all: boolean; readonly forSeconds?: number }
  | { readonly kind: "thaw"; readonly host: string }
  | { readonly kind: "start"; readonly host: string }
  | { readonly kind: "down" };

export type ControlResponse =
  | { readonly kind: "status"; readonly status: SimulationStatus }
  | { readonly kind: "done"; readonly did: string; readonly look: string }
  | { readonly kind: "refused"; readonly why: string; readonly known?: readonly string[]; readonly word?: string };

export class ControlServer {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  constructor(deps: { readonly answer: (request: ControlRequest) => Promise<ControlResponse> }) {
    this.#server = createServer((socket) => {
      this.#sockets.add(socket);
      socket.on("close", () => this.#sockets.delete(socket));
      socket.on("error", () => socket.destroy());
      createInterface({ input: socket }).once("line", (line) => {
        const request = requestIn(line);
        if (request === undefined) socket.destroy();
        else void deps.answer(request).then((response) => socket.end(`${JSON.stringify(response)}\n`));
      });
    });
  }

  async listen(path: string): Promise<void> {
    this.#server.listen(path);
    await once(this.#server, "listening");
  }

  /** Stops listening. Responses that are already being sent complete; all other connections are dropped. */
  async close(): Promise<void> {
    if (!this.#server.listening) return;
    const closed = once(this.#server, "close");
    this.#server.close();
    for (const socket of this.#sockets) if (!socket.writableEnded) socket.destroy();
    await closed;
  }
}

function requestIn(line: string): ControlRequest | undefined {
  try {
    return JSON.parse(line) as ControlRequest;
  } catch {
    return undefined;
  }
}

/** @throws SandboxError SIMULATION_ABSENT */
export async function requestSimulation(socketPath: string, request: ControlRequest): Promise<ControlResponse> {
  const socket = connect(socketPath);
  try {
    await once(socket, "connect");
    socket.write(`${JSON.stringify(request)}\n`);
    let text = "";
    for await (const chunk of socket.setEncoding("utf8")) text += chunk;
    return JSON.parse(text) as ControlResponse;
  } catch (cause) {
    throw new SandboxError("SIMULATION_ABSENT", "the simulation is not responding", {
      cause,
      remedy: "It may just have ended; `berth sim up` starts one.",
    });
  }
}
