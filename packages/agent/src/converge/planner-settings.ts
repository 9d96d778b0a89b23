import { defaultPlannerSettings, type PlannerSettings } from "@berth/planner";
import type { BerthConfig } from "@berth/runtime/config/berth-config";

export function plannerSettings(config: BerthConfig): PlannerSettings {
  const { shutdownTimeoutMs, notOwnedState, identitySeed, uris } = config;
  const [, datastore] = /[?&]datastore=([^&]+)/.exec(uris.esx ?? "") ?? [];
  return {
    ...defaultPlannerSettings,
    shutdownTimeoutMs,
    notOwnedState,
    identitySeed,
    volumeDirectory: config.volumeDir,
    ...(datastore === undefined ? {} : { datastore: decodeURIComponent(datastore) }),
  };
}
