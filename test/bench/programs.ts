import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { launcher } from "../support/launcher.ts";
import { type Fleet, guestName } from "./fleet.ts";
import type { Program } from "./process.ts";

export interface RunContext {
  readonly directory: string;
  readonly uri: string;
}

export function berthConverge(policy: string, { directory, uri }: RunContext): Program {
  return {
    command: launcher,
    args: ["converge", "-K", policy, "--uri", `test=${uri}`, "--state-dir", join(directory, "state")],
  };
}

export function berthCheck(policy: string): Program {
  return { command: launcher, args: ["check", policy] };
}

export function cfPromises(policy: string): Program {
  return { command: "/usr/bin/cf-promises", args: ["-c", "-f", policy] };
}

/**
 * One run of cf-agent against the daemon at `uri`.
 *
 * cf-agent hard-codes `test:///default` for type `test`, which is an in-process driver that loses its state on exit. No
 * setting overrides this, and libvirt's `uri_aliases` do not match names with `:` or `/`. The benchmark therefore runs
 * a copy of the binary in which only that string is emptied. For an empty URI, libvirt uses `LIBVIRT_DEFAULT_URI`.
 */
export function cfAgent(policy: string, { directory, uri }: RunContext): Program {
  return {
    command: cfAgentWithoutUri(directory),
    args: ["-K", "-f", policy],
    environment: { LIBVIRT_DEFAULT_URI: uri },
  };
}

function cfAgentWithoutUri(directory: string): string {
  const path = join(directory, "cf-agent");
  const program = readFileSync("/usr/bin/cf-agent");
  const at = program.indexOf("test:///default\0");
  if (at === -1) throw new Error("this cf-agent has no built-in test:///default: the comparison needs CFEngine 3.21");
  program[at] = 0;
  writeFileSync(path, program);
  chmodSync(path, 0o755);
  return path;
}

export function virshList({ uri }: RunContext): Program {
  return { command: "/usr/bin/virsh", args: ["-q", "-c", uri, "list", "--all"] };
}

/** Queries the state of each guest in one virsh process, as a shell script would. */
export function virshStates(fleet: Fleet, { uri }: RunContext): Program {
  const commands = Array.from({ length: fleet.count }, (_, index) => `domstate ${guestName(index)}`).join("; ");
  return { command: "/usr/bin/virsh", args: ["-q", "-c", uri, commands] };
}
