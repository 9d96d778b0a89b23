import { guestTypes } from "@berth/model";
import * as z from "zod";
import { agentFileShape, type PartialAgentConfig, toAgentConfig } from "./agent-config-file.ts";
import type { BerthConfig } from "./berth-config.ts";
import { type PartialConfig, plainDirectory } from "./config-sources.ts";
import { listOf } from "./list-schema.ts";
import { readYaml } from "./yaml-text.ts";

/** Loaded only if a file exists, because the YAML and schema libraries load slower than a short command runs. */
const className = z.string().regex(/^[a-zA-Z0-9_]+$/, "a class name has letters, digits and _ only");
const absolutePath = z.string().startsWith("/", "an absolute path is needed");
const notOwnedState = z.enum(["down", "suspended"]);

const name = z.string().min(1).optional();
const cloudShape = { region: name, profile: name, subnet: name, key: name };
const cloud = z.object(cloudShape).strict().optional();

export const fileSchema = z.strictObject({
  uris: z.partialRecord(z.enum(guestTypes), z.string().min(1)).optional(),
  clouds: z.object({ ec2: cloud, eucalyptus: cloud }).strict().optional(),
  classes: listOf(className).optional(),
  policy: absolutePath.optional(),
  state_dir: absolutePath.optional(),
  volume_dir: z.string().regex(plainDirectory.pattern, `${plainDirectory.expected} is needed`).optional(),
  shutdown_timeout: z.number().min(0).max(86_400).optional(),
  not_owned_state: notOwnedState.optional(),
  identity_seed: z.string().max(256).optional(),
  allow_network: z.boolean().optional(),
  allow_execresult: z.boolean().optional(),
  embedded: z.boolean().optional(),
  refuse_downgrade: z.boolean().optional(),
  refuse_outdated_release: z.boolean().optional(),
  ...agentFileShape,
});

type FileContent = z.infer<typeof fileSchema>;

export type ConfigFileResult =
  | { readonly ok: true; readonly config: PartialConfig; readonly agent: PartialAgentConfig }
  | { readonly ok: false; readonly findings: readonly string[] };

export function parseConfigFile(file: string, text: string): ConfigFileResult {
  const yaml = readYaml(file, text, "fencing");
  if (!yaml.ok) return yaml;
  const checked = fileSchema.safeParse(yaml.content);
  if (checked.success) {
    return { ok: true, config: toConfig(checked.data), agent: toAgentConfig(checked.data) };
  }
  return {
    ok: false,
    findings: checked.error.issues.flatMap((issue) =>
      issue.code === "unrecognized_keys"
        ? issue.keys.map((key) => `${yaml.positionOf([...issue.path, key])}: unknown key "${key}"`)
        : [`${yaml.positionOf(issue.path)}: ${issue.path.join(".") || "the file"}: ${issue.message}`],
    ),
  };
}

function toConfig(content: FileContent): PartialConfig {
  const seconds = content.shutdown_timeout;
  return {
    ...(content.uris && { uris: withoutUndefined(content.uris) }),
    ...(content.clouds && { clouds: content.clouds as BerthConfig["clouds"] }),
    ...(content.classes && { classes: content.classes }),
    ...(content.policy !== undefined && { policyPath: content.policy }),
    ...(content.state_dir !== undefined && { stateDir: content.state_dir }),
    ...(content.volume_dir !== undefined && { volumeDir: plainDirectory.normalize(content.volume_dir) }),
    ...(seconds !== undefined && { shutdownTimeoutMs: seconds * 1000 }),
    ...(content.not_owned_state && { notOwnedState: content.not_owned_state }),
    ...(content.scsi_reservations === true && { scsiReservations: true }),
    ...(content.identity_seed !== undefined && { identitySeed: content.identity_seed }),
    ...(content.allow_network !== undefined && { allowNetwork: content.allow_network }),
    ...(content.allow_execresult !== undefined && { allowExecresult: content.allow_execresult }),
    ...(content.refuse_downgrade !== undefined && { refuseDowngrade: content.refuse_downgrade }),
    ...(content.refuse_outdated_release !== undefined && { refuseOutdatedRelease: content.refuse_outdated_release }),
    ...(content.embedded !== undefined && { embedded: content.embedded }),
  };
}

function withoutUndefined<Key extends string>(record: Partial<Record<Key, string | undefined>>) {
  return Object.fromEntries(Object.entries(record).filter(([, value]) => value !== undefined)) as Partial<
    Record<Key, string>
  >;
}
