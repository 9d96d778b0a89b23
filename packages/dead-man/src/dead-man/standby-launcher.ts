import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { hasEnded, readAgentOnDuty, standbyPath } from "../agent-on-duty.ts";

const checkMs = 200;
const retryMs = 1_000;

/**
 * A spawn blocks its thread until the program is loaded, which a hung disk can prevent, so a worker makes it. The
 * standby exits when its standard input closes, and so never outlives the dead-man.
 */
const spawner = `
const { workerData } = process.getBuiltinModule("node:worker_threads");
process.getBuiltinModule("node:child_process")
  .spawn("/proc/self/exe", workerData, { argv0: "berth-standby", stdio: ["pipe", "ignore", 2] })
  .on("exit", (code) => process.exit(code ?? 1));
`;

/** Starts the standby whenever an agent has ended and has not dismissed it (protocol, step 24). */
export function superviseStandby(settings: { readonly runDir: string }, onFailure: (why: string) => void): void {
  const file = import.meta.url.endsWith(".ts") ? "../standby/main.ts" : "./standby.mjs";
  const workerData = [...process.execArgv, fileURLToPath(new URL(file, import.meta.url)), JSON.stringify(settings)];
  const path = standbyPath(settings.runDir, "agent");
  /** The agent for which a standby has run, and has exited because it had nothing more to do. */
  let served = "";
  let isBusy = false;
  const run = () =>
    new Promise<number>((resolve, reject) => {
      const { Worker } = process.getBuiltinModule("node:worker_threads");
      new Worker(spawner, { eval: true, workerData, execArgv: [] }).on("error", reject).on("exit", resolve);
    });
  const release = () => {
    isBusy = false;
  };
  const retry = (why: string) => {
    served = "";
    onFailure(why);
    setTimeout(release, retryMs);
  };
  setInterval(() => {
    const agent = !isBusy && existsSync(path) ? readAgentOnDuty(settings.runDir) : undefined;
    const name = `${agent?.pid}/${agent?.startTicks}`;
    if (agent === undefined || name === served || !hasEnded(agent)) return;
    isBusy = true;
    served = name;
    run().then(
      (status) => (status === 0 ? release() : retry(`exit status ${status}`)),
      (error: Error) => retry(error.message),
    );
  }, checkMs).unref();
}
