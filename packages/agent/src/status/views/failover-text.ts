/** Separate from `failover.ts`, so that `berth status` loads no protocol code. */
import type { Failover } from "../items/status-items.ts";

type Blocked = Failover & { readonly ready: readonly [] };

export function isBlocked(failover: Failover | undefined): failover is Blocked {
  return (
    failover !== undefined && failover.obstacles.length > 0 && failover.ready.length + failover.unknown.length === 0
  );
}

export function blockedText({ obstacles }: Failover): string {
  return [...Map.groupBy(obstacles, ({ why }) => why)]
    .map(([why, same]) => `on ${same.map(({ host }) => host).join(", ")}: ${why}`)
    .join("; ");
}

/** Lists the failover hosts as `h2,h3?`, where `?` marks unknown readiness, or explains why there is none. */
export function failoverText(failover: Failover): string {
  const unanswered = failover.obstacles.flatMap(({ host, unknown }) => (unknown ? host : []));
  if (isBlocked(failover)) return `${unanswered.length > 0 ? "unknown" : "none"} (${blockedText(failover)})`;
  const hosts = [...failover.ready, ...[...failover.unknown, ...unanswered].map((host) => `${host}?`)];
  return hosts.join(",") || "none (no other host is available for its class)";
}
