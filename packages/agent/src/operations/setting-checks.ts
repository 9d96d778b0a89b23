/** The checks of a new pool. The CLI makes them before it signs, and the agent makes them for every client. */

import { AgentError } from "@berth/runtime/agent-error";
import type { PoolCheck } from "../pools/pool-service.ts";

/** @throws AgentError REFUSED */
export function refuseExistingPool(name: string, pools: readonly { readonly name: string }[]): void {
  if (pools.some((each) => each.name === name))
    throw new AgentError("REFUSED", `the fleet already has a pool ${name}`, {
      remedy: `To change it, first run \`berth pool remove ${name}\`.`,
    });
}

/** `anyway` accepts a pool that only some hosts can use, except for DRBD, which needs both. @throws AgentError REFUSED */
export function requireUsablePool(
  { type, source }: { readonly type: string; readonly source: string },
  checks: readonly PoolCheck[],
  anyway: boolean,
): void {
  const failed = checks.filter(({ problem }) => problem !== null);
  if (failed.length === 0 || (anyway && type !== "drbd" && failed.length < checks.length)) return;
  const hosts = failed.map(({ host }) => host).join(", ");
  const problems = failed.map(({ host, problem }) => `On ${host}: ${problem}.`).join(" ");
  throw new AgentError("REFUSED", `${hosts} cannot use ${source}, so no pool was added`, {
    remedy: `${problems} Correct that, and repeat the command.`,
  });
}
