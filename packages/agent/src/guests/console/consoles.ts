/** Console calls travel as notices, which have lower priority than votes. Heartbeats use a separate stream. */
import type { GuestId, HostId } from "@berth/claims";
import { openGuestConsole } from "@berth/drivers/driver-table";
import { Requests } from "@berth/p2p/requests";
import { AgentError, type AgentErrorCode, reasonOf } from "@berth/runtime/agent-error";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { NoticeHandlers, NoticeOf, Service } from "../../core/service.ts";
import { type AuditEntry, appendAuditAsync } from "../../membership/audit-trail.ts";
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
const timeoutMs = 15_000;
/** Cost of an `open` for rate limiting, since it requires a synced audit entry. */
const openBytes = 64 * 1024;
const forwardedCodes: readonly AgentErrorCode[] = ["NOT_AUTHORISED", "OPERATION_INVALID", "REFUSED"];

export class Consoles implements Service {
  readonly handlers: NoticeHandlers = {
    "console-call": (from, notice) => void this.#reply(from, notice),
    "console-answer": (from, notice) => this.#requests.receive(from, notice),
  };
  readonly #deps: Dependencies;
  readonly #server: ConsoleServer;
  readonly #requests: Requests<NoticeOf<"console-answer">>;
  readonly #pacer = new Pacer(consoleLimits.bytesPerSecond);
  readonly #calls = { sent: 0, served: 0 };

  constructor(deps: Dependencies) {
    const { home, agent, config, ownership, hypervisors, network } = deps;
    this.#deps = deps;
    this.#requests = new Requests(network);
    this.#server = new ConsoleServer({
      self: home.self,
      remoteOrders: agent.remoteOrders,
      owns: (guest) => ownership.owns(guest),
      isActive: (guest) => this.#isActive(guest),
      open: (request) => openGuestConsole(hypervisors.uriOf(request.guest), request, config),
      audit: (entry) => this.#audit(entry),
    });
  }

  stop(): void {
    this.#requests.abortAll();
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
    const { self } = this.#deps.home;
    this.#authorize(self);
    const reply = await (host === self
      ? this.#serve(self, call, body)
      : this.#counted("sent", () => this.#send(host, call, body)));
    const parsed = consoleCalls[call][1].safeParse(reply);
    if (!parsed.success) throw new AgentError("OPERATION_FAILED", `${host} sent an invalid reply to ${call}`);
    return parsed.data as ConsoleReply<Call>;
  }

  async #send(host: HostId, call: ConsoleCall, body: object): Promise<unknown> {
    const { network, home } = this.#deps;
    await this.#pacer.wait(0);
    const isUp = network.members().some(({ member, state }) => member.hostId === host && state === "up");
    const notice = (id: string) => ({ kind: "console-call", id, call, body }) as const;
    const outcome = isUp ? await this.#requests.send(host, notice, { timeoutMs, endOnPeerDown: network }) : undefined;
    if (outcome?.kind === "response") {
      const { failure, body: reply } = outcome.response;
      if (failure === undefined) return reply;
      const code = forwardedCodes.find((known) => known === failure.code) ?? "OPERATION_FAILED";
      throw new AgentError(code, failure.message, failure.remedy === undefined ? {} : { remedy: failure.remedy });
    }
    if (outcome?.reason === "unsupported") {
      const remedy = `upgrade it, or run \`virsh console\` on ${host}`;
      throw new AgentError("OPERATION_INVALID", `the release on ${host} is too old to serve consoles`, { remedy });
    }
    const remedy = `see \`berth peers\`, or run the command on ${host} itself`;
    throw new AgentError("AGENT_UNREACHABLE", `${host} cannot be reached from ${home.self}`, { remedy });
  }

  async #reply(from: HostId, { id, call, body }: NoticeOf<"console-call">): Promise<void> {
    const result = await this.#serve(from, call, body).then(
      (reply) => ({ body: reply }),
      (error: unknown) => {
        const { code = "OPERATION_FAILED", remedy } = error instanceof AgentError ? error : {};
        return { body: null, failure: { code, message: reasonOf(error).slice(0, 1_000), ...(remedy && { remedy }) } };
      },
    );
    this.#deps.network.sendNotice(from, { kind: "console-answer", id, ...result });
  }

  /** Local clients are rate-limited too, because they load the same event loop. */
  #serve(from: HostId, call: ConsoleCall, body: unknown): Promise<object> {
    return this.#counted("served", async () => {
      if (call !== "read") await this.#pacer.wait(call === "open" ? openBytes : 0);
      this.#authorize(from);
      const parsed = consoleCalls[call][0].safeParse(body);
      if (!parsed.success) throw new AgentError("OPERATION_INVALID", `invalid console request (${call})`);
      const reply = await this.#server[call](from, parsed.data as never);
      if ("data" in reply) await this.#pacer.wait(Buffer.byteLength(reply.data, "base64"));
      return reply;
    });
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
    const role = this.#deps.membership.members.members.find(({ hostId }) => hostId === host)?.role;
    if (role !== undefined && role !== "observer") return;
    throw new AgentError("NOT_AUTHORISED", `${host} is an observer or no longer a member: it cannot use consoles`, {
      remedy: "run it on a host whose role is voter or member",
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
