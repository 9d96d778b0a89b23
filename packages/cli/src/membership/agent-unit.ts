import { spawnSync } from "node:child_process";
import { shellWord } from "@berth/model";
import type { Session } from "../core/session.ts";

/** As deploy/set-up.sh installs it; it works on this folder only. */
const unit = "berth-agent.service";
const unitStateDir = "/var/lib/berth";

export type AgentUnit = "started" | "failed" | "absent";

/**
 * A host that has just come into a fleet needs its agent: started where systemd has its unit, and otherwise said how. The start is
 * the last step and may fail without undoing the others.
 */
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
