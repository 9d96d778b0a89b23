import type { OnIsolated } from "@berth/claims";
import * as z from "zod";
import type { AgentConfig, GuestRule } from "./agent-config.ts";
import { diskFenceNeeds, diskFencePattern } from "./disk-fence.ts";
import { fencingSchema, toFencing } from "./fencing-file.ts";
import { listOf } from "./list-schema.ts";
import { notifySchema } from "./notify-file.ts";
import { parseOnIsolated } from "./on-isolated.ts";

/** The agent settings from one source. Guest rules are merged across sources; other settings replace earlier values. */
export type PartialAgentConfig = {
  readonly [Key in Exclude<keyof AgentConfig, "guestDefaults" | "moves">]?: AgentConfig[Key];
} & { readonly guestDefaults?: Partial<GuestRule>; readonly moves?: Partial<AgentConfig["moves"]> };

const absolutePath = z.string().startsWith("/", "an absolute path is needed");
const address = z
  .string()
  .regex(/^\/(ip4|ip6|dns|dns4|dns6)\/[^/]+\/tcp\/\d{1,5}$/, "an address such as /ip4/192.0.2.7/tcp/7946 is needed");
const onIsolated = z.string().transform((text, context): OnIsolated => {
  const parsed = parseOnIsolated(text);
  if (parsed !== undefined) return parsed;
  context.addIssue("one of pause, run_if_pinned, hold, down, pause_then_down:SECONDS, run is needed");
  return z.NEVER;
});
const guestRule = z.strictObject({
  mode: z.enum(["quorum", "gossip"]).optional(),
  on_isolated: onIsolated.optional(),
  keep: z.enum(["longest_running", "newest_epoch"]).optional(),
  data: z.enum(["persistent", "disposable"]).optional(),
  agent_timeout: z
    .int()
    .refine(
      (seconds) => seconds === 0 || (seconds >= 10 && seconds <= 86_400),
      "10 to 86400 seconds are needed, or 0 for never",
    )
    .optional(),
});
const moves = z.strictObject({
  bandwidth: z.int().min(0).max(1_000_000).optional(),
  max_pause: z.int().min(1).max(60_000).optional(),
  auto_converge: z.boolean().optional(),
  post_copy_after: z.number().min(0).optional(),
  port: z.int().min(1).max(65_535).optional(),
  address: z.union([z.ipv4(), z.ipv6()], "an IP address of this host is needed").optional(),
  direct: z.boolean().optional(),
  at_shutdown: z.number().min(0).max(1_500).optional(),
});

export const agentFileShape = {
  run_dir: absolutePath.optional(),
  socket: absolutePath.optional(),
  socket_group: z.string().max(64).optional(),
  operator_group: z.string().max(64).optional(),
  observer_group: z.string().max(64).optional(),
  listen: listOf(address).optional(),
  peer_addresses: z.record(z.string().min(1), listOf(address)).optional(),
  mdns: z.boolean().optional(),
  network_key: absolutePath.optional(),
  watchdog: z
    .string()
    .regex(/^(none$|\/)/, "none, or the absolute path of a device, is needed")
    .optional(),
  disk_fence: z.string().regex(diskFencePattern, diskFenceNeeds).optional(),
  fencing: fencingSchema.optional(),
  scsi_reservations: z.boolean().optional(),
  http_listen: z
    .string()
    .regex(/^$|^[^\s]+:\d{1,5}$/, "host:port is needed, or an empty string to turn it off")
    .optional(),
  http_names: listOf(z.string().regex(/^[\w.-]{1,253}$/, "a host name without a port is needed")).optional(),
  pass_period: z.number().min(1).max(86_400).optional(),
  guest_defaults: guestRule.optional(),
  guests: z.record(z.string().min(1), guestRule).optional(),
  log_level: z.enum(["debug", "info", "warn", "error"]).optional(),
  remote_orders: z.boolean().optional(),
  moves: moves.optional(),
  weight: z.number().positive().max(1000).optional(),
  parallel_starts: z.int().min(1).max(64).optional(),
  standby: z.boolean().optional(),
  restart_grace: z.number().min(0).max(3_600).optional(),
  shutdown_grace: z.number().min(0).max(43_200).optional(),
  sign_for_members: z.boolean().optional(),
  fleet_poweroff: z.boolean().optional(),
  notify: notifySchema.optional(),
  power_up_wait: z.number().min(0).max(86_400).optional(),
  storage_failover_after: z
    .number()
    .min(0)
    .max(86_400)
    .refine((seconds) => seconds === 0 || seconds >= 3, "at least 3 seconds are needed, or 0 for never")
    .optional(),
  balance: z.enum(["manual", "auto"]).optional(),
  sample_load: z.boolean().optional(),
  memory_overcommit: z.number().positive().max(1000).optional(),
};

export type AgentFileContent = z.infer<z.ZodObject<typeof agentFileShape>>;

export function toAgentConfig(content: AgentFileContent): PartialAgentConfig {
  const { guests } = content;
  const set = {
    runDir: content.run_dir,
    socketPath: content.socket,
    socketGroup: content.socket_group,
    operatorGroup: content.operator_group,
    observerGroup: content.observer_group,
    listen: content.listen,
    peerAddresses: content.peer_addresses,
    mdns: content.mdns,
    networkKeyFile: content.network_key,
    watchdog: content.watchdog,
    diskFence: content.disk_fence,
    fencing: content.fencing && toFencing(content.fencing),
    scsiReservations: content.scsi_reservations,
    httpListen: content.http_listen,
    httpNames: content.http_names,
    passPeriodSeconds: content.pass_period,
    guestDefaults: content.guest_defaults && toRule(content.guest_defaults),
    guestRules: guests && Object.fromEntries(Object.entries(guests).map(([name, rule]) => [name, toRule(rule)])),
    logLevel: content.log_level,
    remoteOrders: content.remote_orders,
    moves: content.moves && toMoves(content.moves),
    weight: content.weight,
    standby: content.standby,
    restartGraceSeconds: content.restart_grace,
    shutdownGraceSeconds: content.shutdown_grace,
    signForMembers: content.sign_for_members,
    fleetPoweroff: content.fleet_poweroff,
    notify: content.notify,
    powerUpWaitSeconds: content.power_up_wait,
    storageFailoverSeconds: content.storage_failover_after,
    balance: content.balance,
    sampleLoad: content.sample_load,
    memoryOvercommit: content.memory_overcommit,
    parallelStarts: content.parallel_starts,
  };
  return Object.fromEntries(Object.entries(set).filter(([, value]) => value !== undefined)) as PartialAgentConfig;
}

function toMoves({ max_pause, auto_converge, post_copy_after, at_shutdown, ...same }: z.infer<typeof moves>): object {
  const set = {
    maxPauseMs: max_pause,
    autoConverge: auto_converge,
    postCopyAfter: post_copy_after,
    atShutdown: at_shutdown,
  };
  return Object.fromEntries(Object.entries({ ...same, ...set }).filter(([, value]) => value !== undefined));
}

function toRule(rule: z.infer<typeof guestRule>): Partial<GuestRule> {
  return {
    ...(rule.mode === undefined ? {} : { mode: rule.mode }),
    ...(rule.on_isolated === undefined ? {} : { onIsolated: rule.on_isolated }),
    ...(rule.keep === undefined ? {} : { keep: rule.keep }),
    ...(rule.data === undefined ? {} : { data: rule.data }),
    ...(rule.agent_timeout === undefined ? {} : { agentTimeoutSeconds: rule.agent_timeout }),
  };
}
