import type { HostId } from "@berth/claims";
import { appendAuditAsync } from "@berth/fleet/membership/audit-trail";
import { requirePusher } from "@berth/host-policy/rollout/policy-push";
import { type SignRequest, signRequested, signRequestSchema } from "@berth/host-policy/rollout/sign-request";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { z } from "zod";
import { declareCalls, hostCallDefaults } from "../core/call-table.ts";
import type { HostContext } from "../core/host-context.ts";
import type { Caller } from "../core/rpc.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { reachabilityByHost } from "../status/views/reachability.ts";

export const signingCalls = declareCalls(hostCallDefaults, {
  /** Without a `policy`, only asks whether the host would sign one. */
  signPolicy: [
    z.object({ policy: signRequestSchema.optional() }),
    z.object({ number: z.int().optional(), refusal: z.string().optional() }),
    { timeoutMs: 20_000 },
  ],
});

interface Dependencies extends Pick<HostContext, "agent" | "home"> {
  readonly rpc: Caller<typeof signingCalls>;
}

/** Lets a member push policy without the fleet key: a signer that has opted in signs for it, and both audit that. */
export class PolicySigning {
  readonly #deps: Dependencies;
  readonly #source: { snapshot(): AgentSnapshot };

  constructor(deps: Dependencies, source: { snapshot(): AgentSnapshot }) {
    this.#deps = deps;
    this.#source = source;
    deps.rpc.register({ signPolicy: (from, { policy }) => this.#serve(from, policy) });
  }

  /** Without a policy, only finds the signer. @throws AgentError NOT_AUTHORISED if there is none, or REFUSED */
  async request(
    policy: SignRequest | undefined,
  ): Promise<{ readonly signer: HostId; readonly number?: number | undefined }> {
    const { home, rpc } = this.#deps;
    this.#requireEntitled(home.self);
    const signer = await this.#findSigner();
    if (policy === undefined) return { signer };
    const { operator, act, digest } = policy;
    await appendAuditAsync(home.stateDir, {
      at: new Date().toISOString(),
      operator,
      act: `ask ${signer} to sign: ${act}`,
      reason: `digest ${digest.slice(0, 16)}`,
    });
    const { number, refusal } = await rpc.call(signer, "signPolicy", { policy });
    if (refusal === undefined) return { signer, number };
    throw new AgentError("REFUSED", refusal, {
      remedy: "Check `berth policy log`, and repeat the command if it still applies.",
    });
  }

  /** All members ask in the same order, so that one signer sees concurrent pushes. */
  async #findSigner(): Promise<HostId> {
    const snapshot = this.#source.snapshot();
    const refusals: string[] = [];
    for (const { host, self, isReachable } of reachabilityByHost(snapshot).values()) {
      if (self || !isReachable || snapshot.troubles?.get(host)?.signs !== true) continue;
      try {
        await this.#deps.rpc.call(host, "signPolicy", {});
        return host;
      } catch (error) {
        refusals.push(reasonOf(error));
      }
    }
    throw new AgentError(
      "NOT_AUTHORISED",
      `this host does not have the fleet key, and ${refusals.join("; ") || "no signer is reachable"}`,
      {
        remedy:
          refusals.length > 0
            ? "run this on a host with the fleet key (SIGNS in `berth fleet members`), or set `sign_for_members: true` there"
            : "bring back a host with the fleet key (SIGNS in `berth fleet members`), or give this host a copy with `berth fleet key import FILE`",
      },
    );
  }

  async #serve(from: HostId, policy: SignRequest | undefined) {
    const { agent, home } = this.#deps;
    if (!agent.signForMembers) throw new AgentError("NOT_AUTHORISED", "it does not sign for other hosts");
    this.#requireEntitled(from);
    requirePusher(home.stateDir);
    try {
      return policy === undefined
        ? {}
        : { number: (await signRequested(home.stateDir, policy, Date.now(), from)).number };
    } catch (error) {
      if (error instanceof AgentError && error.code === "REFUSED") return { refusal: error.message };
      throw error;
    }
  }

  #requireEntitled(host: HostId): void {
    const member = this.#source.snapshot().members.members.find(({ hostId }) => hostId === host);
    if (member?.hypervisor === true && member.role !== "observer") return;
    throw new AgentError(
      "NOT_AUTHORISED",
      `${host} does not have the fleet key, and no host signs for a witness or an observer`,
      {
        remedy: "run this on a host that runs guests",
      },
    );
  }
}
