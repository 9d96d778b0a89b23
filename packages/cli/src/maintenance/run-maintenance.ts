import { spawn } from "node:child_process";
import { once } from "node:events";
import type { AgentClient } from "@berth/agent/api/client";
import { reasonOf } from "@berth/runtime/agent-error";
import { CliError } from "../core/cli-error.ts";
import { prepare } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import { showPlans } from "../migration/plan-moves.ts";
import { switchHost } from "../shutdown/systemctl.ts";
import { awaitDrain } from "../waiting/moves.ts";
import { type Progress, waitUntil } from "../waiting/wait.ts";
import { type Allowances, planMaintenance } from "./plan-maintenance.ts";
import { currentSlot, releaseRemedy, Slot } from "./slot.ts";

export interface MaintenanceRun extends Allowances {
  readonly words: readonly string[];
  /** Asked after the command has run. */
  readonly needsReboot: () => boolean;
  readonly waitSeconds: number;
  readonly stepSeconds: number;
  readonly operator: string;
  /** Whether the command's output must stay out of the standard output. */
  readonly printsData: boolean;
}

/** The host that was maintained last may need this long to be seen as ready by this one. */
const settleSeconds = 60;

/** A refusal changes nothing and frees the slot. Any later failure keeps the slot, and leaves the host drained. */
export async function runMaintenance(
  client: AgentClient,
  run: MaintenanceRun,
  session: Session,
): Promise<"rebooting" | "done"> {
  const { operator, stepSeconds } = run;
  const slot = new Slot(client, { operator, seconds: stepSeconds }, session);
  // Without a quorum the slot would never come. While another host has the slot, it explains what is missing.
  await prepare(client, { command: { kind: "plan-maintenance" }, operator }).catch(async (error: unknown) => {
    if ((await currentSlot(client)) === undefined) throw error;
  });
  const hasWaited = await slot.take(run.waitSeconds);
  const { host, moves, drain } = await settledPlan(client, run, hasWaited, session).catch(async (error: unknown) => {
    await slot.write("free");
    throw error;
  });
  const interrupt = session.terminal.interruptSignal();
  try {
    session.note(`${host} has the slot, and is being drained.`);
    await showPlans(moves, { output: "table" }, session);
    await drain();
    await awaitDrain(client, host, moves, { progress: "text", timeoutSeconds: stepSeconds }, session);
    await slot.write("running");
    interrupt.throwIfAborted();
    await runCommand(run, session);
    interrupt.throwIfAborted();
    if (run.needsReboot()) {
      // Another voter may have failed while the command ran.
      await prepare(client, { command: { kind: "plan-maintenance" }, operator });
      await slot.write("rebooting");
      session.note(`${host} reboots. Its agent then checks it, undrains it and frees the slot.`);
      switchHost("reboot", session);
      return "rebooting";
    }
    await slot.write("checking");
  } catch (error) {
    await slot.write("failed", reasonOf(error)).catch((unwritten: unknown) => session.note(reasonOf(unwritten)));
    throw new CliError("MAINTENANCE_FAILED", reasonOf(error), { remedy: releaseRemedy(host), cause: error });
  }
  await slot.awaitCheck();
  return "done";
}

async function settledPlan(client: AgentClient, run: MaintenanceRun, hasWaited: boolean, session: Session) {
  const plan = () => planMaintenance(client, run.operator, run);
  let settled: Awaited<ReturnType<typeof plan>> | undefined;
  const signal = session.terminal.interruptSignal();
  let refusal: unknown;
  const poll = async (): Promise<Progress> => {
    if (signal.aborted) throw refusal;
    try {
      settled = await plan();
      return { done: true };
    } catch (error) {
      if (signal.aborted) throw error;
      refusal = error;
      return { done: false, left: `Not yet: ${reasonOf(error)}.` };
    }
  };
  const wait = { poll, timeoutSeconds: settleSeconds, what: "the wait for the fleet", periodMs: 5_000 };
  if (hasWaited) await waitUntil({ ...wait, signal, mayTimeOut: true }, session);
  return settled ?? plan();
}

/** The command is never killed, because an interrupted package manager does more harm than a slow one. */
async function runCommand({ words: [program, ...args], printsData }: MaintenanceRun, session: Session): Promise<void> {
  if (program === undefined) return;
  session.note(`Running ${program}.`);
  const child = spawn(program, args, { env: session.terminal.environment, stdio: [0, printsData ? 2 : 1, 2] });
  const [code, signal] = await once(child, "exit");
  if (code !== 0)
    throw new CliError(
      "MAINTENANCE_FAILED",
      `${program} ${code === null ? `was ended by ${signal}` : `exited with code ${code}`}`,
    );
}
