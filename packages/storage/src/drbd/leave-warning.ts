import { type DrbdConfig, drbdConfig } from "./config.ts";
import { hasBerthsHandler } from "./settings.ts";

/** Without a fleet nothing records which replica is current, so the handler never lets a resource write alone. */
export function drbdLeaveWarning(config: DrbdConfig = drbdConfig()): string | undefined {
  const names = typeof config === "string" ? [] : config.filter(hasBerthsHandler).map(({ name }) => name);
  if (names.length === 0) return undefined;
  return `without a fleet, a guest on DRBD hangs when the other replica fails, because DRBD waits for Berth's handler. Remove \`fencing\` and \`fence-peer\` from these resources on both hosts, and run \`drbdadm adjust ${names.join(" ")}\`. You must then decide yourself which replica is current.`;
}
