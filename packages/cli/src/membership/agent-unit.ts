import { spawnSync } from "node:child_process";
import { shellWord } from "@berth/model";
import type { Session } from "../core/session.ts";

/** The unit that deploy/set-up.sh installs. It works only with the state directory below. */
const unit = "berth-agent.service";
const unitStateDir = "/var/lib/berth";

export type AgentUnit = "started" | "failed" | "absent";

/** The last step of entering a fleet. A failure does not undo the earlier steps. */
export function startAgentUnit(stateDir: string, session: Session): AgentUnit {
  if (!hasAgentUnit(stateDir, session)) {
    session.note(`Now start the agent with \`berth agent --state-dir ${shellWord(stateDir)}\`, and a dead-man.`);
    return "absent";
  }
  if (systemctl("start", session)) {
    session.note(`The agent is running (${unit}).`);
    return "started";
  }
  session.note(`The agent did not start: see \`systemctl status ${unit}\`.`);
  return "failed";
}

export function hasAgentUnit(stateDir: string, session: Session): boolean {
  return stateDir === unitStateDir && systemctl("cat", session);
}

function systemctl(verb: string, { terminal }: Session): boolean {
  return spawnSync("systemctl", [verb, unit], { env: terminal.environment, stdio: "ignore" }).status === 0;
}
