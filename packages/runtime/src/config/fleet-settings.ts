/** The settings that the fleet key has signed for all hosts. None of them names a program or a file to read. */
import * as z from "zod";
import { readOrUndefined } from "../state/read-text.ts";
import { agentFileShape, type PartialAgentConfig, toAgentConfig } from "./agent-config-file.ts";
import { type BackupPlan, backupPlanKey, backupPlanSchema } from "./backup-plan.ts";
import type { BerthConfig } from "./berth-config.ts";
import { splitWebhooks, webhookFormats, webhooksMax } from "./notify.ts";
import { type Pool, poolName, poolSchema } from "./pool.ts";

/** Version 1 of a setting, as hosts store and send it. Of two with the same key, the higher `serial` counts. */
export const fleetSettingSchema = z.object({
  version: z.literal(1),
  key: z.string().max(128),
  serial: z.int().nonnegative(),
  /** JSON. `null` removes the setting. */
  value: z.string().max(8_192),
  /** Only the digest is signed, so that a host without the secret can still verify the setting. */
  secretDigest: z.string().max(64).optional(),
  secret: z.object({ salt: z.string().max(64), text: z.string().max(8_192) }).optional(),
  signature: z.string().max(256),
});

export type FleetSetting = z.infer<typeof fleetSettingSchema>;

/** Their values are URLs with tokens, which are stored as the setting's secret. */
const secretKeys: readonly string[] = ["notify.webhook", "notify.heartbeat"];
export const shutdownTimeoutKey = "shutdown_timeout";
export const fleetKeys: readonly string[] = [
  shutdownTimeoutKey,
  "operator_group",
  ...["notify.mail", "notify.mail_from", "notify.webhook_format", ...secretKeys],
  ...["mode", "on_isolated", "keep", "data", "agent_timeout"].map((name) => `guest_defaults.${name}`),
];

export interface DeclaredPool {
  readonly pool: Pool;
  /** Ceph's key, in base64. */
  readonly key?: string | undefined;
}

export interface FleetValues {
  readonly agent: PartialAgentConfig;
  readonly config: Pick<BerthConfig, "shutdownTimeoutMs">;
  readonly pools: ReadonlyMap<string, DeclaredPool>;
  readonly backups?: BackupPlan;
  /** The settings that are ignored, each with the reason. */
  readonly problems: readonly string[];
}

export function fleetSettingsPath(stateDir: string): string {
  return `${stateDir}/fleet-settings.json`;
}

/** A file that is damaged or unreadable counts as empty. The other hosts then send the settings again. */
export function readFleetSettings(stateDir: string): readonly FleetSetting[] {
  const file = z.object({ version: z.literal(1), settings: z.array(fleetSettingSchema) });
  return file.safeParse(parsedJson(readOrUndefined(fleetSettingsPath(stateDir)) ?? "")).data?.settings ?? [];
}

const shutdownSeconds = z.int("whole seconds from 0 to 86400 are needed").min(0).max(86_400);
const sections = z.object({
  notify: agentFileShape.notify,
  guest_defaults: agentFileShape.guest_defaults,
  operator_group: agentFileShape.operator_group,
});

export function fleetValues(settings: readonly Pick<FleetSetting, "key" | "value" | "secret">[]): FleetValues {
  const [pools, problems] = [new Map<string, DeclaredPool>(), [] as string[]];
  const content: Record<string, unknown> = {};
  let config: FleetValues["config"] = {};
  let backups: BackupPlan | undefined;
  for (const { key, value, secret } of settings.filter((each) => each.value !== "null")) {
    const [, section = "", name = ""] = /^(\w+)\.(.*)$/s.exec(key) ?? [];
    const report = ({ issues: [issue] }: z.ZodError) => problems.push(`${key}: ${issue?.message}`);
    if (section === "pools") {
      const parse = z.tuple([poolName, poolSchema]).safeParse([name, parsedJson(value)]);
      if (parse.success) pools.set(name, { pool: parse.data[1], key: secret?.text });
      else report(parse.error);
    } else if (key === backupPlanKey) {
      const parse = backupPlanSchema.safeParse(parsedJson(value));
      if (parse.success) backups = parse.data;
      else report(parse.error);
    } else if (key === shutdownTimeoutKey) {
      const parse = shutdownSeconds.safeParse(parsedJson(value));
      if (parse.success) config = { shutdownTimeoutMs: parse.data * 1_000 };
      else report(parse.error);
    } else if (fleetKeys.includes(key)) {
      const given = secretKeys.includes(key) ? secret?.text : parsedJson(value);
      const entry = key === "notify.webhook" ? splitWebhooks(String(given)) : (given ?? null);
      const part =
        section === "" ? { [key]: entry } : { [section]: { ...(content[section] as object), [name]: entry } };
      const { error } = sections.safeParse(part);
      if (error === undefined) Object.assign(content, part);
      else if (secretKeys.includes(key)) problems.push(`${key}: ${urlProblem(key)}`);
      else report(error);
    } else problems.push(`${key}: this release has no such fleet setting`);
  }
  return { agent: toAgentConfig(sections.parse(content)), config, pools, ...(backups && { backups }), problems };
}

/** The messages of the configuration file would advise `{ file: PATH }`, which the fleet cannot have. */
function urlProblem(key: string): string {
  if (key !== "notify.webhook") return "an http or https URL is needed";
  return `up to ${webhooksMax} http or https URLs are needed, each alone or after one of ${webhookFormats.join("=, ")}=`;
}

function parsedJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
