import type { Duplex } from "node:stream";
import type { GuestId, HostId } from "@berth/claims";
import { consoleInUse, type ConsoleRequest as DeviceRequest, notRunning } from "@berth/drivers/guest-console";
import type { AuditEntry } from "@berth/fleet/membership/audit-trail";
import { randomId } from "@berth/p2p/requests";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { type ConsoleEnd, type ConsoleReply, type ConsoleRequest, consoleLimits } from "./console-calls.ts";
import { ConsoleSession } from "./console-session.ts";

export interface ConsoleServerDependencies {
  readonly self: HostId;
  readonly acceptsRemoteCommands: boolean;
  owns(guest: GuestId): boolean;
  /** @throws AgentError if the guest's state is unknown */
  isActive(guest: GuestId): boolean;
  open(request: DeviceRequest): Promise<Duplex>;
  audit(entry: Omit<AuditEntry, "at">): Promise<void>;
  readonly idleMs?: number;
}

interface Entry extends DeviceRequest {
  readonly from: HostId;
  readonly operator: string;
  /** Absent while the device is being opened. */
  session?: ConsoleSession;
  expiry?: NodeJS.Timeout;
}

export function attachAction({ guest, device, force }: Omit<ConsoleRequest<"open">, "operator">): string {
  if (device === "vnc") return `attach to the display of ${guest}`;
  return `${force ? "take over" : "attach to"} the console of ${guest}`;
}

export class ConsoleServer {
  readonly #deps: ConsoleServerDependencies;
  readonly #entries = new Map<string, Entry>();

  constructor(deps: ConsoleServerDependencies) {
    this.#deps = deps;
  }

  /** Opens a session. No device is opened or taken over before the audit entry is on disk. @throws AgentError */
  async open(from: HostId, request: ConsoleRequest<"open">): Promise<ConsoleReply<"open">> {
    const { self, acceptsRemoteCommands, audit, idleMs = consoleLimits.idleMs } = this.#deps;
    const { guest, operator, device = "serial", force = false, replaces = "" } = request;
    const [act, reason] = [attachAction(request), `requested on ${from}`];
    const refused = (error: unknown) => {
      audit({ operator, act: `refused: ${act}`, reason: `${reason}: ${reasonOf(error)}` }).catch(() => {});
      return error;
    };
    if (from !== self && !acceptsRemoteCommands) {
      const message = `${self} accepts no remote commands (remote_orders: false in its configuration)`;
      throw refused(new AgentError("NOT_AUTHORISED", message, { remedy: `run it on ${self}` }));
    }
    this.close(from, { session: replaces });
    const entry: Entry = { guest, device, force, from, operator };
    const existing = this.#admit(entry);
    const id = randomId();
    this.#entries.set(id, entry);
    try {
      await audit({ operator, act, reason });
      existing?.session?.end({ reason: "taken", by: `${operator} on ${from}` });
      entry.session = new ConsoleSession(await this.#deps.open({ guest, device, force }));
    } catch (error) {
      this.#entries.delete(id);
      throw refused(error);
    }
    entry.expiry = setTimeout(() => this.close(from, { session: id }), idleMs).unref();
    if (!this.#entries.has(id)) entry.session.end({ reason: "closed" });
    return { session: id };
  }

  async read(from: HostId, { session: id }: ConsoleRequest<"read">): Promise<ConsoleReply<"read">> {
    const entry = this.#find(from, id);
    if (entry?.session === undefined) return { data: "", end: { reason: "expired" } satisfies ConsoleEnd };
    entry.expiry?.refresh();
    const reply = await entry.session.read(Math.floor(consoleLimits.windowBytes / this.#entries.size));
    if (reply.end !== undefined) this.close(from, { session: id });
    return reply;
  }

  async write(from: HostId, { session: id, data }: ConsoleRequest<"write">): Promise<ConsoleReply<"write">> {
    return { accepted: (await this.#find(from, id)?.session?.write(Buffer.from(data, "base64"))) === true };
  }

  close(from: HostId, { session: id }: ConsoleRequest<"close">): ConsoleReply<"close"> {
    const entry = this.#entries.get(id);
    if (entry?.from !== from) return {};
    this.#entries.delete(id);
    clearTimeout(entry.expiry);
    entry.session?.end({ reason: "closed" });
    return {};
  }

  stop(): void {
    for (const [session, { from }] of this.#entries) this.close(from, { session });
  }

  #admit({ guest, device, force }: Entry): Entry | undefined {
    const { self, owns, isActive } = this.#deps;
    if (!owns(guest)) throw new AgentError("OPERATION_INVALID", `${self} does not own ${guest}`);
    if (!isActive(guest)) throw notRunning(guest);
    const open = [...this.#entries.values()].filter(({ session }) => session?.isOpen !== false);
    const existing = open.find((other) => device === "serial" && other.device === device && other.guest === guest);
    if (existing !== undefined && !(force && existing.session))
      throw consoleInUse(guest, `${existing.operator} on ${existing.from}`);
    if (existing === undefined && open.length >= consoleLimits.sessions) {
      const message = `${self} already serves ${consoleLimits.sessions} consoles and displays`;
      throw new AgentError("OPERATION_INVALID", message, {
        remedy: "close one; `berth audit` there shows who has them",
      });
    }
    return existing;
  }

  /** A session serves only the host that opened it, and only while this host owns the guest. */
  #find(from: HostId, id: string): Entry | undefined {
    const entry = this.#entries.get(id);
    if (entry?.from !== from) return undefined;
    if (!this.#deps.owns(entry.guest)) entry.session?.end({ reason: "closed" });
    return entry;
  }
}
