import { AgentError } from "@berth/runtime/agent-error";

const quotedCharsMax = 200;

/** The message includes the remedy, because a job keeps only the message of a task that has failed. */
export function ovaProblem(path: string, predicate: string, remedy = "export or copy it again"): AgentError {
  return new AgentError("OPERATION_INVALID", `${path} ${predicate}; ${remedy}`);
}

/** Makes text from an OVA or its guest safe for a terminal and short enough for a job's log. */
export function harmless(text: string, charsMax = quotedCharsMax): string {
  const line = text.replaceAll(/[\s\p{C}]+/gu, " ").trim();
  return line.length > charsMax ? `${line.slice(0, charsMax)}...` : line;
}
