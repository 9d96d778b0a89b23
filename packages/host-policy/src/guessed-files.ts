/** @until 0.7.0: release 0.5.0 guessed the encoding of a policy's files, which this release refuses to do. */
import type { FileRead } from "@berth/policy";
import { AgentError } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { readBytes } from "@berth/runtime/state/read-file";
import { decodeStoredText } from "@berth/runtime/state/stored-text";
import { readHostFacts } from "./host-facts/host-facts.ts";
import { probeHypervisors } from "./host-facts/hypervisor-probe.ts";
import { evaluateFiles } from "./policy-evaluation.ts";
import { createPolicyWorld } from "./policy-world.ts";
import { withYaml } from "./policy-yaml.ts";

/** Rejects if the policy depends on a guess, so that an upgrade stops before the host loses any promise. */
export async function refuseGuessedFiles(config: BerthConfig): Promise<void> {
  const world = createPolicyWorld(process.env);
  const problems = new Set<string>();
  const readFile = (path: string): FileRead => {
    const file = world.readFile(path);
    const guessed = file.ok ? undefined : guess(path);
    if (!file.ok && guessed?.ok) problems.add(`${path}: ${file.error}`);
    // The guessed text may name further files.
    return guessed ?? file;
  };
  const facts = readHostFacts(config.stateDir, await probeHypervisors(config));
  await withYaml(() => evaluateFiles({ files: [], config }, facts, { ...world, readFile }));
  if (problems.size > 0) throw new AgentError("POLICY_INVALID", [...problems].join("\n"));
}

function guess(path: string): FileRead | undefined {
  try {
    return decodeStoredText(readBytes(path, "policy"));
  } catch {
    return undefined;
  }
}
