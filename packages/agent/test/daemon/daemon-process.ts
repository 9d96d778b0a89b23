/** An agent as a process of its own, in a fleet of one host whose state and run folder are given: what `berth agent` runs. */
import { writeSync } from "node:fs";
import { join } from "node:path";
import { defaultAgentConfig } from "@berth/runtime/config/agent-config";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { runDaemon } from "../../src/daemon/run-daemon.ts";

const directory = process.argv[2] ?? "";
const policyPath = join(directory, "promises.cf");
const begun = runDaemon({
  config: { ...defaultConfig, stateDir: directory, policyPath, embedded: true, allowExecresult: true },
  // A pass loads the policy too. After the first one there is none, so that a test sees who else does.
  agent: { ...defaultAgentConfig(join(directory, "run")), httpListen: "", passPeriodSeconds: 86_400 },
  withDeadMan: false,
});
// In one write, so that the test that waits for it knows that the signals are taken from here on.
writeSync(1, "begins\n");
await begun;
