/** Runs a single-host fleet's agent as `berth agent` does, in the directory given as the argument. */
import { writeSync } from "node:fs";
import { join } from "node:path";
import { defaultAgentConfig } from "@berth/runtime/config/agent-config";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { runDaemon } from "../../src/daemon/run-daemon.ts";

const directory = process.argv[2] ?? "";
const policyPath = join(directory, "promises.cf");
const begun = runDaemon({
  config: { ...defaultConfig, stateDir: directory, policyPath, embedded: true, allowExecresult: true },
  // A convergence run also loads the policy. Only the first one happens here, so that a test can observe other reloads.
  agent: { ...defaultAgentConfig(join(directory, "run")), httpListen: "", passPeriodSeconds: 86_400 },
  withDeadMan: false,
});
// A synchronous write, so that the waiting test knows that the signal handlers are installed.
writeSync(1, "begins\n");
await begun;
