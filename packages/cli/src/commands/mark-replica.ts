import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { agentClient } from "@berth/agent/api/client";
import { announceWaiter } from "@berth/dead-man/standby/replica-waiter";
import { AgentError } from "@berth/runtime/agent-error";
import { readAgentPaths } from "@berth/runtime/config/config-reader";
import type { Command } from "commander";
import type { Session } from "../core/session.ts";

const retryMs = 100;

export function define(command: Command, session: Session): void {
  command
    .argument("<resource>", "the DRBD resource that has lost its peer")
    .addHelpText("after", help)
    .action(async (resource: string) => {
      const { socketPath, stateDir, runDir } = await readAgentPaths({ env: session.terminal.environment });
      const client = agentClient({ socketPath });
      for (;;) {
        const response = await client.fencePeer(resource).catch((error: unknown) => {
          // DRBD does not call its handler again, so keep retrying while the agent restarts.
          const isUnreachable = error instanceof AgentError && error.code === "AGENT_UNREACHABLE";
          if (!isUnreachable || !existsSync(join(stateDir, "fleet.json"))) throw error;
          announceWaiter({ runDir, stateDir }, resource);
        });
        if (response?.kind === "recorded") return;
        if (response?.kind === "refused")
          throw new AgentError("REFUSED", `${resource} may not continue without its peer: ${response.why}`);
        await delay(retryMs);
      }
    });
}

const help = `
DRBD runs it through deploy/drbd-fence-peer, which translates the exit code. It exits 0 once a quorum has recorded
that only this host's replica is current, and waits while there is no quorum or no agent. It fails if this host
does not own a guest on the resource, or if its replica is out of date.
`;
