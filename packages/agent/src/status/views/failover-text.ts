/** Apart from `failover.ts`, so that `berth status` loads nothing of the protocol. */
import type { Failover } from "../items/status-items.ts";

type Blocked = Failover & { readonly ready: readonly [] };

/** Policy allows another host, and every such host has an obstacle. */
export function isBlocked(failover: Failover | undefined): failover is Blocked {
  return (
    failover !== undefined && failover.obstacles.length > 0 && failover.ready.length + failover.unknown.length === 0
  );
}

/** Hosts with the same obstacle are named together. */
export function blockedText({ obstacles }: Failover): string {
  return [...Map.groupBy(obstacles, ({ why }) => why)]
    .map(([why, same]) => `on ${same.map(({ host }) => host).join(", ")}: ${why}`)
    .join("; ");
}

/** `h2,h3?`, where `?` marks a host whose readiness is unknown; or why there is none. */
export function failoverText(failover: Failover): string {
  const unanswered = failover.obstacles.flatMap(({ host, unknown }) => (unknown ? host : []));
  if (isBlocked(failover)) return `${unanswered.length > 0 ? "unknown" : "none"} (${blockedText(failover)})`;
  const hosts = [...failover.ready, ...[...failover.unknown, ...unanswered].map((host) => `${host}?`)];
  return hosts.join(",") || "none (no other host is available for its class)";
}
