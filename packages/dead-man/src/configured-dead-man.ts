import type { AgentConfig } from "@berth/runtime/config/agent-config";
import { type BerthConfig, uriOf } from "@berth/runtime/config/berth-config";
import { type DeadManSettings, defaultDeadManSettings } from "./dead-man/run-dead-man.ts";

export interface DeadManSources {
  readonly config: BerthConfig;
  readonly agent: AgentConfig;
}

export function configuredDeadMan({ config, agent }: DeadManSources): DeadManSettings {
  return {
    ...defaultDeadManSettings,
    runDir: agent.runDir,
    stateDir: config.stateDir,
    uri: uriOf("kvm", config) ?? defaultDeadManSettings.uri,
    ...(agent.watchdog === "" ? {} : { watchdog: agent.watchdog }),
  };
}

export function deadManOptions({ runDir, stateDir, uri, watchdog }: DeadManSettings): string[] {
  const options = ["--run-dir", runDir, "--state-dir", stateDir, "--uri", uri];
  return watchdog === undefined ? options : [...options, "--watchdog", watchdog];
}
