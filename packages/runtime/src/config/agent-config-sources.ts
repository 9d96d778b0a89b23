import { splitList } from "@berth/model/typed-list";
import { AgentError } from "../agent-error.ts";
import { type AgentConfig, defaultAgentConfig, type GuestRule } from "./agent-config.ts";
import type { PartialAgentConfig } from "./agent-config-file.ts";
import { oneOf } from "./config-sources.ts";
import { diskFenceNeeds, diskFencePattern } from "./disk-fence.ts";

/** The part of resolved guest defaults that a source has set, even if to the default value. */
const statedDefaults = new WeakMap<GuestRule, Partial<GuestRule>>();

/** A host's own settings override those of the fleet, key by key. */
export function withFleetLayer(
  local: AgentConfig,
  { notify, guestDefaults, operatorGroup }: PartialAgentConfig,
): AgentConfig {
  // The fleet's format describes the fleet's webhook.
  const format = local.notify?.webhook !== undefined && { webhook_format: undefined };
  return {
    ...local,
    operatorGroup: local.operatorGroup ?? operatorGroup ?? null,
    ...(notify && { notify: { ...notify, ...format, ...local.notify } }),
    guestDefaults: { ...local.guestDefaults, ...guestDefaults, ...statedDefaults.get(local.guestDefaults) },
  };
}

export function resolveAgentConfig(sources: readonly PartialAgentConfig[]): AgentConfig {
  const last = <Key extends keyof PartialAgentConfig>(key: Key) =>
    sources.findLast((source) => source[key] !== undefined);
  let config = defaultAgentConfig(last("runDir")?.runDir);
  for (const { guestDefaults, guestRules, moves, ...rest } of sources) {
    config = {
      ...config,
      ...rest,
      guestDefaults: { ...config.guestDefaults, ...guestDefaults },
      moves: { ...config.moves, ...moves },
      guestRules: { ...config.guestRules, ...guestRules },
    };
  }
  statedDefaults.set(config.guestDefaults, Object.assign({}, ...sources.map(({ guestDefaults }) => guestDefaults)));
  return config;
}

type Reader = (text: string, name: string) => PartialAgentConfig;

const levels = ["debug", "info", "warn", "error"] as const;

/** Per-peer addresses and guest rules can be set only in files. */
const variables: Readonly<Record<string, Reader>> = {
  BERTH_RUN_DIR: (runDir) => ({ runDir }),
  BERTH_SOCKET: (socketPath) => ({ socketPath }),
  BERTH_SOCKET_GROUP: (socketGroup) => ({ socketGroup }),
  BERTH_OPERATOR_GROUP: (operatorGroup) => ({ operatorGroup }),
  BERTH_OBSERVER_GROUP: (observerGroup) => ({ observerGroup }),
  BERTH_LISTEN: (text) => ({ listen: splitList(text) }),
  BERTH_MDNS: (text, name) => ({ mdns: oneOf(name, text, ["true", "false"]) === "true" }),
  BERTH_NETWORK_KEY: (networkKeyFile) => ({ networkKeyFile }),
  BERTH_WATCHDOG: (watchdog) => ({ watchdog }),
  BERTH_DISK_FENCE: (text, name) => ({ diskFence: diskFence(name, text) }),
  BERTH_HTTP_LISTEN: (text) => ({ httpListen: text === "off" ? "" : text }),
  BERTH_HTTP_NAMES: (text) => ({ httpNames: splitList(text) }),
  BERTH_PASS_PERIOD: (text, name) => ({ passPeriodSeconds: positive(name, text) }),
  BERTH_LOG_LEVEL: (text, name) => ({ logLevel: oneOf(name, text, levels) }),
  BERTH_STANDBY: (text, name) => ({ standby: oneOf(name, text, ["true", "false"]) === "true" }),
  BERTH_RESTART_GRACE: (text, name) => ({ restartGraceSeconds: text === "0" ? 0 : positive(name, text) }),
  BERTH_POWER_UP_WAIT: (text, name) => ({ powerUpWaitSeconds: text === "0" ? 0 : positive(name, text) }),
  BERTH_BALANCE: (text, name) => ({ balance: oneOf(name, text, ["manual", "auto"]) }),
  BERTH_WEIGHT: (text, name) => ({ weight: positive(name, text) }),
  BERTH_MEMORY_OVERCOMMIT: (text, name) => ({ memoryOvercommit: positive(name, text) }),
};

/** @throws AgentError CONFIG_INVALID naming the variable */
export function environmentAgentConfig(env: Readonly<Record<string, string | undefined>>): PartialAgentConfig {
  let result: PartialAgentConfig = {};
  for (const [name, read] of Object.entries(variables)) {
    const text = env[name];
    if (text !== undefined && text !== "") result = { ...result, ...read(text, name) };
  }
  return result;
}

function diskFence(variable: string, text: string): string {
  if (diskFencePattern.test(text)) return text;
  throw new AgentError("CONFIG_INVALID", `${variable}: ${diskFenceNeeds}`);
}

function positive(variable: string, text: string): number {
  const number = Number(text);
  if (Number.isFinite(number) && number > 0) return number;
  throw new AgentError("CONFIG_INVALID", `${variable}: "${text}" is not a positive number`);
}
