/**
 * Tunnels Unix sockets between two hosts, with one TLS 1.3 connection per socket pair. The port is open only while a
 * migration is admitted. A connection names its migration and socket in the handshake (ALPN), and both ends must hold
 * the key that the member list has for them.
 */
import type { KeyObject } from "node:crypto";
import { once } from "node:events";
import { chmodSync, lchownSync, lstatSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import tls from "node:tls";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { holdsKey, hostCertificate } from "./host-certificate.ts";
import { pump } from "./pump.ts";

export interface Tunnel {
  readonly id: string;
  readonly key: KeyObject;
  /** Unix socket paths by name. Empty for a link test. */
  readonly sockets: Readonly<Record<string, string>>;
}

export interface LinkAddress {
  readonly addresses: readonly string[];
  readonly port: number;
}

/** A firewall that drops packets sends no error, so a port counts as closed after this timeout. */
const handshakeMs = 4_000;
const probe = "probe";
const flow = { allowHalfOpen: true, noDelay: true, highWaterMark: 256 * 1024 };

/** All migration links of one host. Calls other than `dial` must not overlap. */
export class LinkEnds {
  readonly #tls: tls.SecureContextOptions & tls.CommonConnectionOptions;
  readonly #admitted = new Map<string, Tunnel>();
  readonly #closers = new Map<string, (() => void)[]>();
  #servers: Server[] = [];

  constructor(key: KeyObject) {
    // There is no certificate authority: `holdsKey` replaces chain validation.
    const trust = { requestCert: true, rejectUnauthorized: false };
    this.#tls = { ...hostCertificate(key), ...trust, minVersion: "TLSv1.3", ciphers: "TLS_AES_128_GCM_SHA256" };
  }

  /** At the destination. Returns the port: any free one if the requested one is in use, as by another local agent. */
  async admit(tunnel: Tunnel, { addresses, port }: LinkAddress): Promise<number> {
    this.#admitted.set(tunnel.id, tunnel);
    this.#closers.set(tunnel.id, []);
    for (const path of Object.values(tunnel.sockets)) rmSync(path, { force: true });
    for (const address of addresses.slice(this.#servers.length)) {
      const listening = this.#listen(address, this.#port ?? port);
      this.#servers.push(await listening.catch(() => this.#listen(address, this.#port ?? 0)));
    }
    return this.#port ?? port;
  }

  /** At the source. @throws AgentError OPERATION_FAILED if the host is unreachable at all its addresses */
  async dial(tunnel: Tunnel, { addresses, port }: LinkAddress): Promise<void> {
    this.#closers.set(tunnel.id, []);
    const host = await Promise.any(addresses.map((each) => this.#probe(tunnel, each, port))).catch(
      (all: AggregateError) => {
        throw new AgentError("OPERATION_FAILED", all.errors.map(reasonOf).join("; ") || "it has no address");
      },
    );
    for (const [name, path] of Object.entries(tunnel.sockets)) {
      const server = createServer(flow, (near) => {
        this.#keep(tunnel, near);
        this.#connect(tunnel, name, host, port).then(
          (far) => join(near, far),
          () => near.destroy(),
        );
      });
      rmSync(path, { force: true });
      await once(server.listen(path), "listening");
      // The permissions of the socket's directory control access.
      chmodSync(path, 0o666);
      this.#onClose(tunnel, () => server.close());
    }
  }

  close(id: string): void {
    for (const close of this.#closers.get(id) ?? []) close();
    this.#closers.delete(id);
    this.#admitted.delete(id);
    if (this.#admitted.size === 0) for (const server of this.#servers.splice(0)) server.close();
  }

  get #port(): number | undefined {
    return (this.#servers[0]?.address() as AddressInfo | undefined)?.port;
  }

  async #listen(host: string, port: number): Promise<Server> {
    const ALPNCallback = ({ protocols }: { protocols: string[] }) => protocols[0];
    const options = { ...this.#tls, ...flow, ALPNCallback, handshakeTimeout: handshakeMs };
    const server = tls.createServer(options, (far) => this.#accept(far));
    server.on("tlsClientError", (_error, socket) => socket.destroy());
    await once(server.listen({ host, port, ipv6Only: host.includes(":") }), "listening");
    return server;
  }

  #accept(far: tls.TLSSocket): void {
    const [id = "", name = ""] = (far.alpnProtocol || "").split("/");
    const tunnel = this.#admitted.get(id);
    if (tunnel === undefined || !holdsKey(far, tunnel.key)) {
      far.destroy();
      return;
    }
    this.#keep(tunnel, far);
    const path = Object.hasOwn(tunnel.sockets, name) ? tunnel.sockets[name] : undefined;
    if (name === probe) far.end("y");
    else if (path === undefined || !takeSocket(path)) far.destroy();
    else join(this.#keep(tunnel, connect({ ...flow, path })), far);
  }

  /**
   * In TLS 1.3 the client's handshake ends before the server has checked its key, so the server confirms with a byte.
   */
  async #probe(tunnel: Tunnel, host: string, port: number): Promise<string> {
    const far = await this.#connect(tunnel, probe, host, port);
    far.setTimeout(handshakeMs);
    if ((await far.toArray()).length > 0) return host;
    throw new AgentError("NOT_AUTHORISED", `${host} refused the connection`);
  }

  async #connect(tunnel: Tunnel, name: string, host: string, port: number): Promise<Socket> {
    const options = {
      ...this.#tls,
      ...flow,
      host,
      port,
      ALPNProtocols: [`${tunnel.id}/${name}`],
      timeout: handshakeMs,
    };
    const far = this.#keep(tunnel, tls.connect(options));
    far.on("timeout", () => far.destroy(new AgentError("OPERATION_FAILED", `no response from ${host}`)));
    await once(far, "secureConnect");
    if (holdsKey(far, tunnel.key)) return far.setTimeout(0).setNoDelay();
    far.destroy();
    throw new AgentError("NOT_AUTHORISED", `the key of ${host} does not match the member list`);
  }

  #keep<Kept extends Socket>(tunnel: Tunnel, socket: Kept): Kept {
    // Errors need no handling: the hypervisor sees its socket close and fails the migration.
    socket.on("error", () => {});
    this.#onClose(tunnel, () => socket.destroy(new AgentError("ABORTED", "the link was closed")));
    return socket;
  }

  #onClose({ id }: Tunnel, close: () => void): void {
    const closers = this.#closers.get(id);
    if (closers === undefined) close();
    else closers.push(close);
  }
}

function join(near: Socket, far: Socket): void {
  pump(near, far);
  pump(far, near);
}

/** The socket belongs to QEMU's user. The agent's systemd unit may change file owners but not bypass permissions. */
export function takeSocket(path: string): boolean {
  try {
    if (!lstatSync(path).isSocket()) return false;
    lchownSync(path, process.getuid?.() ?? -1, -1);
    return true;
  } catch {
    return false;
  }
}
