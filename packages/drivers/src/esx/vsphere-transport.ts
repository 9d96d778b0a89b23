/** HTTPS to one ESX host or vCenter. Nothing is sent before its certificate was looked at. */
import { Agent, type AgentOptions, request } from "node:https";
import { isIP } from "node:net";
import type { Duplex } from "node:stream";
import { connect, type TLSSocket } from "node:tls";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { VsphereTarget } from "./vsphere-target.ts";

export interface HttpAnswer {
  readonly status: number;
  readonly text: string;
  readonly cookie?: string;
}

/** An answer that takes longer is none. @default 60 s: a busy vCenter may take half of it for a list of all guests */
const answerDeadlineMs = 60_000;

/** Connections to one server, kept open between calls. */
export class VsphereTransport {
  readonly #target: VsphereTarget;
  readonly #agent: Agent;

  constructor(target: VsphereTarget) {
    this.#target = target;
    this.#agent = new CheckingAgent(target, { keepAlive: true, maxSockets: 8 });
  }

  /** @throws AgentError HYPERVISOR_UNREACHABLE, HYPERVISOR_LOST */
  async post(body: string, cookie: string | undefined): Promise<HttpAnswer> {
    const { host, port } = this.#target;
    const { promise, resolve, reject } = Promise.withResolvers<HttpAnswer>();
    const headers = {
      "Content-Type": "text/xml; charset=utf-8",
      SOAPAction: "urn:vim25/6.5",
      "Content-Length": Buffer.byteLength(body),
      ...(cookie === undefined ? {} : { Cookie: cookie }),
    };
    const signal = AbortSignal.timeout(answerDeadlineMs);
    const sent = request(
      { host, port, path: "/sdk", method: "POST", agent: this.#agent, headers, signal },
      (answer) => {
        const parts: Buffer[] = [];
        answer.on("data", (part: Buffer) => parts.push(part));
        answer.on("error", reject);
        answer.on("end", () => {
          const set = answer.headers["set-cookie"]?.map((line) => line.split(";", 1)[0]).join("; ");
          const text = Buffer.concat(parts).toString("utf8");
          resolve({ status: answer.statusCode ?? 0, text, ...(set === undefined ? {} : { cookie: set }) });
        });
      },
    );
    sent.on("error", reject);
    sent.end(body);
    try {
      return await promise;
    } catch (cause) {
      if (cause instanceof AgentError) throw cause;
      const why = signal.aborted ? `no answer for ${answerDeadlineMs / 1000} s` : reasonOf(cause);
      throw new AgentError("HYPERVISOR_LOST", `${host}:${port}: ${why}`, { cause });
    }
  }

  close(): void {
    this.#agent.destroy();
  }
}

/** Releases a connection for use only after the server has been authenticated. */
class CheckingAgent extends Agent {
  readonly #target: VsphereTarget;

  constructor(target: VsphereTarget, options: AgentOptions) {
    super(options);
    this.#target = target;
  }

  override createConnection(_options: unknown, done: (error: Error | null, socket: Duplex) => void = () => {}) {
    const { host, port, trust } = this.#target;
    const socket = connect({
      host,
      port,
      ...(isIP(host) === 0 ? { servername: host } : {}),
      ...(trust.kind === "authority" && trust.authorities !== undefined ? { ca: trust.authorities } : {}),
      // Looked at below, where the reason can be told with what to do.
      rejectUnauthorized: false,
    });
    const failed = (error: Error) => done(error, socket);
    socket.once("error", failed);
    socket.once("secureConnect", () => {
      socket.off("error", failed);
      const refusal = refusalOf(socket, this.#target);
      if (refusal !== undefined) socket.destroy();
      done(refusal ?? null, socket);
    });
    // The socket is handed over by `done` alone.
    return undefined;
  }
}

function refusalOf(socket: TLSSocket, { host, port, trust }: VsphereTarget): AgentError | undefined {
  const { fingerprint256 } = socket.getPeerCertificate();
  const isTrusted =
    trust.kind === "unchecked" || (trust.kind === "fingerprint" ? trust.sha256 === fingerprint256 : socket.authorized);
  if (isTrusted) return undefined;
  const why =
    trust.kind === "fingerprint" ? "it is not the one that the URI names" : reasonOf(socket.authorizationError);
  return new AgentError(
    "HYPERVISOR_UNREACHABLE",
    `the certificate of ${host}:${port} is not trusted: ${why}. Its fingerprint is ${fingerprint256}`,
    {
      remedy:
        "add ca=FILE with its CA certificate to the URI, or fingerprint=... after verifying it on the host itself",
    },
  );
}
