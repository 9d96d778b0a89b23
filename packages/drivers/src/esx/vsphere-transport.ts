/** HTTPS transport to one ESX host or vCenter. Nothing is sent before the server's certificate has been verified. */
import { Agent, type AgentOptions, request } from "node:https";
import { isIP } from "node:net";
import type { Duplex } from "node:stream";
import { connect, type TLSSocket } from "node:tls";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { VsphereTarget } from "./vsphere-target.ts";

export interface HttpResponse {
  readonly status: number;
  readonly text: string;
  readonly cookie?: string;
}

/** Response size limit. It is several times the XML parser's limit, because that limit counts characters. */
const responseBytesMax = 4 * 1024 * 1024;

export class VsphereTransport {
  readonly #target: VsphereTarget;
  readonly #agent: Agent;
  readonly #deadlineMs: number;

  constructor(target: VsphereTarget, deadlineMs: number) {
    this.#target = target;
    this.#deadlineMs = deadlineMs;
    this.#agent = new CheckingAgent(target, deadlineMs, { keepAlive: true, maxSockets: 8 });
  }

  /** @throws AgentError HYPERVISOR_UNREACHABLE, HYPERVISOR_LOST */
  async post(body: string, cookie: string | undefined): Promise<HttpResponse> {
    const { host, port } = this.#target;
    const { promise, resolve, reject } = Promise.withResolvers<HttpResponse>();
    const headers = {
      "Content-Type": "text/xml; charset=utf-8",
      SOAPAction: "urn:vim25/6.5",
      "Content-Length": Buffer.byteLength(body),
      ...(cookie === undefined ? {} : { Cookie: cookie }),
    };
    const signal = AbortSignal.timeout(this.#deadlineMs);
    // An aborted request reports no error while it still waits for a socket.
    const onAbort = () => reject(signal.reason);
    signal.addEventListener("abort", onAbort);
    const sent = request(
      { host, port, path: "/sdk", method: "POST", agent: this.#agent, headers, signal },
      (response) => {
        const chunks: Buffer[] = [];
        let bytes = 0;
        response.on("data", (chunk: Buffer) => {
          bytes += chunk.length;
          if (bytes > responseBytesMax)
            response.destroy(
              new AgentError("HYPERVISOR_LOST", `${host}:${port}: the response exceeds ${responseBytesMax} bytes`),
            );
          else chunks.push(chunk);
        });
        response.on("error", reject);
        response.on("end", () => {
          const set = response.headers["set-cookie"]?.map((line) => line.split(";", 1)[0]).join("; ");
          const text = Buffer.concat(chunks).toString("utf8");
          resolve({ status: response.statusCode ?? 0, text, ...(set === undefined ? {} : { cookie: set }) });
        });
      },
    );
    sent.on("error", reject);
    sent.end(body);
    try {
      return await promise;
    } catch (cause) {
      if (cause instanceof AgentError) throw cause;
      const why = signal.aborted ? `no answer for ${this.#deadlineMs / 1000} s` : reasonOf(cause);
      throw new AgentError("HYPERVISOR_LOST", `${host}:${port}: ${why}`, { cause });
    } finally {
      signal.removeEventListener("abort", onAbort);
    }
  }

  close(): void {
    this.#agent.destroy();
  }
}

/** Releases a connection for use only after the server has been authenticated. */
class CheckingAgent extends Agent {
  readonly #target: VsphereTarget;
  readonly #deadlineMs: number;

  constructor(target: VsphereTarget, deadlineMs: number, options: AgentOptions) {
    super(options);
    this.#deadlineMs = deadlineMs;
    this.#target = target;
  }

  override createConnection(_options: unknown, done: (error: Error | null, socket: Duplex) => void = () => {}) {
    const { host, port, trust } = this.#target;
    const socket = connect({
      host,
      port,
      ...(isIP(host) === 0 ? { servername: host } : {}),
      ...(trust.kind === "authority" && trust.authorities !== undefined ? { ca: trust.authorities } : {}),
      // `refusalOf` verifies the certificate instead, so that the error can give the reason and a remedy.
      rejectUnauthorized: false,
    });
    const timer = setTimeout(
      () => socket.destroy(new AgentError("HYPERVISOR_LOST", `${host}:${port}: the TLS handshake timed out`)),
      this.#deadlineMs,
    );
    const failed = (error: Error) => {
      clearTimeout(timer);
      done(error, socket);
    };
    socket.once("error", failed);
    socket.once("secureConnect", () => {
      clearTimeout(timer);
      socket.off("error", failed);
      const refusal = refusalOf(socket, this.#target);
      if (refusal !== undefined) socket.destroy();
      done(refusal ?? null, socket);
    });
    // The socket is passed to the agent only through `done`.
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
