import { defaultRetentionMs } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";

/** Returns how long the state of a former guest is kept. Only tests override it. @throws AgentError CONFIG_INVALID */
export function retentionMsOf({ BERTH_TEST_RETENTION: text = "" }: NodeJS.ProcessEnv): number {
  if (text === "") return defaultRetentionMs;
  if (/^[1-9]\d{0,5}$/.test(text)) return Number(text) * 1_000;
  throw new AgentError("CONFIG_INVALID", `BERTH_TEST_RETENTION: "${text}" is not a whole number of seconds`);
}
