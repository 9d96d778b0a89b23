import { existsSync, statSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { dirname, join, relative, resolve } from "node:path";
import { AgentError } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { hasErrors, loadPolicy } from "../policy-load.ts";
import type { PolicyLoad } from "../policy-load-types.ts";
import { PolicyMemo } from "../policy-memo.ts";
import { type PolicyContent, unpackPolicy } from "./policy-bundle.ts";
import { copyPrefix } from "./unpacked-paths.ts";

/**
 * Unpacks a temporary copy and calls `use` with its entry file. The copy is in the state directory, like the agent's,
 * because /tmp may forbid executing scripts.
 *
 * @param below directories between the temporary root and the copy, so that `..` does not leave the root
 */
export async function withUnpacked<T>(
  content: PolicyContent,
  config: BerthConfig,
  use: (path: string, root: string) => Promise<T>,
  below = "",
): Promise<T> {
  const { entry } = content;
  if (entry === null) return use(config.policyPath, dirname(config.policyPath));
  const root = await mkdtemp(join(resolve(config.stateDir), copyPrefix));
  try {
    return await use(await unpackPolicy({ ...content, entry }, join(root, below, "unpacked")), root);
  } finally {
    await rm(root, { recursive: true, force: true });
  }
}

/** @throws AgentError OPERATION_FAILED if the bundle evaluates differently from the files that it was packed from */
export function requireSameUnpacked(
  content: PolicyContent,
  original: {
    readonly entry: string;
    readonly load: PolicyLoad;
    readonly memo?: PolicyMemo;
    readonly othersWait?: boolean;
  },
  config: BerthConfig,
): Promise<void> {
  const directory = dirname(original.entry);
  const compare = async (path: string, root: string) => {
    const memo = original.memo?.fork() ?? new PolicyMemo();
    const load = await loadPolicy(
      { files: [path], config: { ...config, policyPath: path }, othersWait: original.othersWait ?? false },
      memo,
    );
    const missing = memo.paths
      .filter((file) => file.startsWith(root) && !existsSync(file))
      .map((file) => resolve(directory, relative(dirname(path), file)))
      .filter((file) => existsSync(file) && statSync(file).isFile());
    const why =
      missing.length > 0 ? `it reads ${missing.join(", ")}, which would not be sent` : difference(original.load, load);
    if (why === undefined) return;
    throw new AgentError(
      "OPERATION_FAILED",
      `the hosts would get a different policy than the one checked here: ${why}`,
      {
        remedy: `put everything that the policy reads or runs under ${directory}, and push that directory`,
      },
    );
  };
  return withUnpacked(content, config, compare, dirname(directory));
}

function difference(checked: PolicyLoad, unpacked: PolicyLoad): string | undefined {
  const error = unpacked.diagnostics.find((diagnostic) => hasErrors([diagnostic]));
  if (error !== undefined) return error.message;
  const [before, after] = [outlines(checked), outlines(unpacked)];
  const changed = [...before.keys(), ...after.keys()].find((name) => before.get(name) !== after.get(name));
  return changed === undefined ? undefined : `the promise of ${changed} differs once the policy is unpacked`;
}

/** Definition XML is left out of the comparison because it may contain the policy's own path or the time. */
function outlines({ promises }: PolicyLoad): ReadonlyMap<string, string> {
  return new Map(
    promises.map(({ kind, name, type, state, hostClass, hostHolds, resources: { spec, cpus, memoryKib, diskMb } }) => [
      `${kind} ${name}`,
      JSON.stringify([type, state, hostClass, hostHolds, cpus, memoryKib, diskMb, Boolean(spec?.xml)]),
    ]),
  );
}
