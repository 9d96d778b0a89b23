import type { FleetSetting } from "@berth/runtime/config/fleet-settings";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { type Progress, uninterrupted, waitUntil } from "../waiting/wait.ts";
import { type FleetOptions, stateDirOf } from "./fleet-options.ts";
import { recordDone } from "./preconditions.ts";
import { readSettingValue } from "./setting-value.ts";

export type SettingOptions = FleetOptions & OutcomeOptions;

const spread = { what: "the distribution", timeoutSeconds: 10, periodMs: 100 };

/** @param value null removes the setting @throws CliError USAGE, or AgentError without the fleet key */
export async function signed(
  key: string,
  value: unknown,
  secret: string | undefined,
  options: SettingOptions,
  session: Session,
): Promise<FleetSetting> {
  const { fleetValues } = await import("@berth/runtime/config/fleet-settings");
  const { signSetting } = await import("@berth/agent/settings/signed-setting");
  const setting = signSetting(await stateDirOf(options, session), key, value, secret);
  const [problem] = fleetValues([setting]).problems;
  if (problem !== undefined) throw new CliError("USAGE", problem);
  return setting;
}

/** Returns once the reachable hosts have stored the setting. */
export async function distribute(
  act: string,
  target: string,
  setting: FleetSetting,
  options: SettingOptions & { readonly anyway?: true },
  session: Session,
): Promise<void> {
  const client = await connect(options, session);
  const { self, peers } = await client.rollout();
  let { lacking, warnings = [] } = await client.putSetting({ ...setting, anyway: options.anyway === true });
  for (const warning of warnings) session.note(`warning: ${warning}`, "yellow");
  await recordDone(`${act} ${target.split("/")[1]}`, {}, options, session);
  const isAwaited = () => peers.some(({ member, state }) => state === "up" && lacking.includes(member.hostId));
  const poll = async (): Promise<Progress> => {
    if (isAwaited()) ({ lacking } = await client.putSetting(setting));
    return isAwaited() ? { done: false, left: `${lacking.join(", ")} lack the setting`, note: null } : { done: true };
  };
  await waitUntil({ ...spread, poll, mayTimeOut: true, signal: uninterrupted }, session);
  if (lacking.length > 0) session.note(`warning: ${lacking.join(", ")} will get the change on reconnecting.`, "yellow");
  await printOutcomes([{ act, target, outcome: "done", details: { lacking } }], options, session, self);
}

/** @param words the typed value; undefined removes the setting */
export async function setForFleet(
  key: string,
  words: readonly string[] | undefined,
  options: SettingOptions & { readonly valueFile?: string },
  session: Session,
): Promise<void> {
  const { fleetKeys } = await import("@berth/runtime/config/fleet-settings");
  if (!fleetKeys.includes(key))
    throw new CliError("USAGE", `${key} cannot be set for the fleet`, {
      remedy: `These can: ${fleetKeys.join(", ")}. \`berth pool add\` adds a pool.`,
    });
  const given = words && readSettingValue(key, words, options.valueFile);
  const setting = await signed(key, given?.value ?? null, given?.secret, options, session);
  await distribute(given === undefined ? "config unset" : "config set", `setting/${key}`, setting, options, session);
  if (given === undefined) session.note(`${key} is no longer set for the fleet.`);
  else session.note(`${key} is set on every host whose own files do not set it: ${given.summary}`);
}
