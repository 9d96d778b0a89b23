import { AgentError } from "@berth/runtime/agent-error";
import { CliError } from "../core/cli-error.ts";
import { abbreviateList } from "../core/confirm.ts";
import type { Session } from "../core/session.ts";

/** One guest's failure does not keep the others waiting. An interrupt ends the whole command. @returns those that failed */
export async function forEachGuest(
  guests: readonly string[],
  session: Session,
  work: (guest: string) => Promise<void>,
): Promise<string | undefined> {
  const [failed, interrupt] = [[] as string[], session.terminal.interruptSignal()];
  for (const guest of guests)
    await work(guest).catch((error: unknown) => {
      if (interrupt.aborted || !(error instanceof CliError || error instanceof AgentError)) throw error;
      session.note(`warning: ${guest}: ${error.message}`, "yellow");
      failed.push(guest);
    });
  return failed.length === 0 ? undefined : abbreviateList(failed);
}
