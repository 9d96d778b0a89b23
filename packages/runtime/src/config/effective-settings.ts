import type { OnIsolated } from "@berth/claims";
import { withFleetLayer } from "./agent-config-sources.ts";
import { defaultUris } from "./berth-config.ts";
import { type ConfigInit, type ConfigLayer, readConfigLayers } from "./config-reader.ts";
import { fleetValues, readFleetSettings } from "./fleet-settings.ts";
import { withoutNotifySecrets } from "./notify.ts";
import { poolSource } from "./pool.ts";

export interface Setting {
  /** The configuration key, such as `weight` or `moves.port`. */
  readonly key: string;
  readonly value: unknown;
  readonly source: ConfigLayer["source"] | "default";
  /** The file or environment variable that set the value. */
  readonly from: string | null;
}

type Fields = Readonly<Record<string, unknown>>;

/** Fields whose configuration key is not simply their name in snake case without `Seconds`. */
const keys: Readonly<Record<string, string>> = {
  policyPath: "policy",
  socketPath: "socket",
  networkKeyFile: "network_key",
  shutdownTimeoutMs: "shutdown_timeout",
  storageFailoverSeconds: "storage_failover_after",
  guestRules: "guests",
  maxPauseMs: "max_pause",
};

/** Maps that are merged per entry, each with its own source. The value is true if the user names the entries. */
const merged: Readonly<Record<string, boolean>> = { uris: true, guestRules: true, guestDefaults: false, moves: false };

/** Sorted by key. `classes` has one row for each source that adds classes. @throws AgentError CONFIG_INVALID */
export async function effectiveSettings(init: ConfigInit): Promise<readonly Setting[]> {
  const { config, ...local } = await readConfigLayers(init);
  const fleet = fleetValues(readFleetSettings(config.stateDir));
  const fleetLayer: ConfigLayer = { source: "fleet", config: fleet.config, agent: fleet.agent };
  const [layers, agent] = [[fleetLayer, ...local.layers], withFleetLayer(local.agent, fleet.agent)];
  const effective: Fields = {
    allowNetwork: false,
    refuseDowngrade: false,
    refuseOutdatedRelease: false,
    fencing: null,
    shutdownTimeoutMs: null,
    ...fleet.config,
    ...config,
    ...agent,
    ...(config.embedded && { powerUpWaitSeconds: 0 }),
    notify: agent.notify === undefined ? null : withoutNotifySecrets(agent.notify),
    uris: { ...defaultUris, ...config.uris },
    guestDefaults: { data: "persistent", ...agent.guestDefaults },
  };
  const setBy = (layer: ConfigLayer): Fields => ({ ...layer.config, ...layer.agent });
  const settings = Object.entries(effective).flatMap(([field, value]): Setting[] => {
    const setting = layers.filter((layer) => setBy(layer)[field] !== undefined);
    if (field === "classes" && setting.length > 0)
      return setting.map((layer) => row(field, setBy(layer)[field], layer));
    const entries = field in merged ? Object.entries(value as Fields) : [];
    if (entries.length === 0) return [row(keyOf(field), asWritten(field, value), setting.at(-1))];
    return entries.map(([name, entry]) => {
      const layer = setting.findLast((each) => Object.hasOwn(setBy(each)[field] as Fields, name));
      if (!merged[field]) return row(`${keyOf(field)}.${keyOf(name)}`, asWritten(name, entry), layer);
      return row(`${keyOf(field)}.${name}`, typeof entry === "string" ? entry : ruleAsWritten(entry as Fields), layer);
    });
  });
  for (const [name, { pool }] of fleet.pools) settings.push(row(`pools.${name}`, poolSource(pool), fleetLayer));
  // The row `notify` has one source, although its keys may have two.
  for (const [name, value] of Object.entries(withoutNotifySecrets(fleet.agent.notify ?? {})))
    if (!Object.hasOwn(local.agent.notify ?? {}, name)) settings.push(row(`notify.${name}`, value, fleetLayer));
  return settings.sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key));
}

function row(key: string, value: unknown, layer: ConfigLayer | undefined): Setting {
  return { key, value, source: layer?.source ?? "default", from: layer?.name ?? null };
}

function keyOf(field: string): string {
  return keys[field] ?? field.replace(/Seconds$/, "").replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

function ruleAsWritten(rule: Fields): Fields {
  return Object.fromEntries(Object.entries(rule).map(([field, value]) => [keyOf(field), asWritten(field, value)]));
}

function asWritten(field: string, value: unknown): unknown {
  if (field === "shutdownTimeoutMs" && value !== null) return Number(value) / 1_000;
  if (field !== "onIsolated") return value;
  const isolated = value as OnIsolated;
  if ("runsIfPinned" in isolated) return "run_if_pinned";
  return isolated.kind === "pause-then-down" ? `pause_then_down:${isolated.afterMs / 1_000}` : isolated.kind;
}
