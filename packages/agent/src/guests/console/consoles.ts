/** Console calls travel as notices, which have lower priority than votes. Heartbeats use a separate stream. */
import type { GuestId, HostId } from "@berth/claims";
import { openGuestConsole } from "@berth/drivers/driver-table";
import { type AuditEntry, appendAuditAsync } from "@berth/fleet/membership/audit-trail";
import type { RequestOutcome } from "@berth/p2p/requests";
import { AgentError, type AgentErrorCode, reasonOf } from "@berth/runtime/agent-error";
import type { HostContext, Membership } from "../../core/host-context.ts";
import { Rpc } from "../../core/rpc.ts";
import type { NoticeHandlers, NoticeOf, Service } from "../../core/service.ts";
import type { HostHypervisors } from "../host-hypervisors.ts";
import {
  type Attachment,
  type ConsoleCall,
  type ConsoleReply,
  type ConsoleRequest,
  consoleCalls,
  consoleLimits,
} from "./console-calls.ts";
import { attachAction, ConsoleServer } from "./console-server.ts";
import { Pacer } from "./pacer.ts";

interface Dependencies
  extends Pick<HostContext, "config" | "agent" | "home" | "network" | "policy" | "domains" | "ownership"> {
  readonly membership: Membership;
  readonly hypervisors: Pick<HostHypervisors, "uriOf">;
}

/** Limit on concurrent calls: one read and one write per session, and one more for opening or closing. */
const callsMax = 3 * consoleLimits.sessions;
/** Cost of an `open` for rate limiting, since it requires a synced audit entry. */
const openBytes = 64 * 1024;
const forwardedCodes: readonly AgentErrorCode[] = ["NOT_AUTHORISED", "OPERATION_INVALID", "REFUSED"];

export class Consoles implements Service {
  readonly handlers: NoticeHandlers;
  readonly #deps: Dependencies;
  readonly #server: ConsoleServer;
  readonly #rpc: Rpc<typeof consoleCalls, "console-answer">;
  readonly #pacer = new Pacer(consoleLimits.bytesPerSecond);
  readonly #calls = { sent: 0, served: 0 };

  constructor(deps: Dependencies) {
    const { home, agent, config, ownership, hypervisors, network } = deps;
    this.#deps = deps;
    this.#server = new ConsoleServer({
      self: home.self,
      acceptsRemoteCommands: agent.remoteOrders,
      owns: (guest) => ownership.owns(guest),
      isActive: (guest) => this.#isActive(guest),
      open: (request) => openGuestConsole(hypervisors.uriOf(request.guest), request, config),
      audit: (entry) => this.#audit(entry),
    });
    this.#rpc = new Rpc(network, consoleCalls, {
      notices: ["console-call", "console-answer"],
      encodeError(error) {
        const { code = "OPERATION_FAILED", remedy } = error instanceof AgentError ? error : {};
        return { code, message: reasonOf(error).slice(0, 1_000), ...(remedy && { remedy }) };
      },
      decodeOutcome: (outcome, host) => this.#decodeOutcome(outcome, host),
      invalid: (part, call, sender) =>
        part === "request"
          ? new AgentError("OPERATION_INVALID", `invalid console request (${call})`)
          : new AgentError("OPERATION_FAILED", `${sender} sent an invalid reply to ${call}`),
      // Local clients are rate-limited too, because they load the same event loop.
      intercept: (from, call, serve) =>
        this.#counted("served", async () => {
          if (call !== "read") await this.#pacer.wait(call === "open" ? openBytes : 0);
          this.#authorize(from);
          return serve();
        }),
    });
    this.#rpc.register({
      open: (from, request) => this.#server.open(from, request),
      read: async (from, request) => {
        const reply = await this.#server.read(from, request);
        await this.#pacer.wait(Buffer.byteLength(reply.data, "base64"));
        return reply;
      },
      write: (from, request) => this.#server.write(from, request),
      close: (from, request) => this.#server.close(from, request),
    });
    this.handlers = this.#rpc.handlers;
  }

  stop(): void {
    this.#rpc.stop();
    this.#server.stop();
  }

  /** @param findOwner called after this host has been authorized */
  async attach(request: ConsoleRequest<"open">, findOwner: () => HostId): Promise<Attachment> {
    const { self } = this.#deps.home;
    this.#authorize(self);
    const host = findOwner();
    const { session } = await this.call(host, "open", request);
    if (host === self) return { host, session };
    // If the audit write fails, the session's ID is never returned and the session expires.
    const { operator } = request;
    await this.#audit({ operator, act: `ask ${host} to ${attachAction(request)}`, reason: `requested on ${self}` });
    return { host, session };
  }

  /** @throws the owner's errors; AgentError AGENT_UNREACHABLE, after which a `write` may or may not have arrived */
  async call<Call extends ConsoleCall>(
    host: HostId,
    call: Call,
    body: ConsoleRequest<Call>,
  ): Promise<ConsoleReply<Call>> {
    const { home, network } = this.#deps;
    this.#authorize(home.self);
    if (host === home.self) return this.#rpc.call(host, call, body);
    return this.#counted("sent", async () => {
      await this.#pacer.wait(0);
      const isUp = network.members().some(({ member, state }) => member.hostId === host && state === "up");
      if (!isUp) throw this.#unreachable(host);
      return this.#rpc.call(host, call, body);
    });
  }

  #decodeOutcome(outcome: RequestOutcome<NoticeOf<"console-answer">>, host: HostId): unknown {
    if (outcome.kind === "response") {
      const { failure, body } = outcome.response;
      if (failure === undefined) return body;
      const code = forwardedCodes.find((known) => known === failure.code) ?? "OPERATION_FAILED";
      throw new AgentError(code, failure.message, failure.remedy === undefined ? {} : { remedy: failure.remedy });
    }
    throw this.#unreachable(host);
  }

  #unreachable(host: HostId): AgentError {
    const remedy = `see \`berth peers\`, or run the command on ${host} itself`;
    return new AgentError("AGENT_UNREACHABLE", `${host} cannot be reached from ${this.#deps.home.self}`, { remedy });
  }

  async #counted<Result>(kind: "sent" | "served", work: () => Promise<Result>): Promise<Result> {
    if (this.#calls[kind] >= callsMax)
      throw new AgentError("OPERATION_INVALID", `${this.#deps.home.self} has too many console requests in progress`);
    this.#calls[kind]++;
    try {
      return await work();
    } finally {
      this.#calls[kind]--;
    }
  }

  #authorize(host: HostId): void {
    const member = this.#deps.membership.members.members.find(({ hostId }) => hostId === host);
    if (member?.hypervisor === true && member.role !== "observer") return;
    const what = member === undefined || member.role === "observer" ? "an observer or no longer a member" : "a witness";
    throw new AgentError("NOT_AUTHORISED", `${host} is ${what}: it cannot use consoles`, {
      remedy: "run it on a host that runs guests",
    });
  }

  #isActive(guest: GuestId): boolean {
    const { policy, domains, home } = this.#deps;
    if (policy.isManaged(guest))
      throw new AgentError("OPERATION_INVALID", `${guest} runs outside the fleet: use its provider's console`);
    if (!domains.isReachable) {
      const message = `the hypervisor of ${home.self} does not respond: ${domains.problem ?? "not polled yet"}`;
      throw new AgentError("HYPERVISOR_UNREACHABLE", message);
    }
    return (domains.byName.get(guest)?.state ?? "shutoff") !== "shutoff";
  }

  #audit(entry: Omit<AuditEntry, "at">): Promise<void> {
    const { self, stateDir } = this.#deps.home;
    return appendAuditAsync(stateDir, { at: new Date().toISOString(), ...entry }).catch((cause: unknown) => {
      throw new AgentError("OPERATION_FAILED", `${self} cannot write its audit trail`, { cause });
    });
  }
}
