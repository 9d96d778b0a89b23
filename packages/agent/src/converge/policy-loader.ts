import { createHash } from "node:crypto";
import { dirname, relative } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { PolicyInForce } from "@berth/host-policy/policy-in-force";
import { hasErrors, loadPolicy } from "@berth/host-policy/policy-load";
import type { PolicyLoad } from "@berth/host-policy/policy-load-types";
import { PolicyMemo } from "@berth/host-policy/policy-memo";
import { withFollowedPolicy } from "@berth/host-policy/rollout/followed-policy";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { readKnownTypes } from "../guests/known-types.ts";

/** Polls the files, because editors write in several steps or replace them, and network file systems send no events. */
export class PolicyLoader {
  readonly #config: BerthConfig;
  #memo: PolicyMemo;
  #previewed: { readonly policyPath: string; readonly memo: PolicyMemo } | undefined;
  #lastLoad: PolicyLoad | undefined;
  #lastStamp = "";

  constructor(config: BerthConfig) {
    this.#config = config;
    // A hypervisor that was used before counts as present, even if its daemon is down at this start.
    this.#memo = new PolicyMemo({ hypervisors: readKnownTypes(config.stateDir) });
  }

  /** True when the files differ from the last load and were the same in two consecutive polls. */
  hasChanged(): boolean {
    if (this.#memo.isCurrent) return false;
    const { stamp } = this.#memo;
    const isSettled = stamp === this.#lastStamp;
    this.#lastStamp = stamp;
    return isSettled;
  }

  /** Evaluates a policy that is not in force. If the host then follows it, the next load reuses the result. */
  async preview(policyPath: string): Promise<PolicyLoad> {
    const memo = this.#memo.fork();
    const load = await loadPolicy({ files: [], config: { ...this.#config, policyPath }, othersWait: true }, memo);
    this.#previewed = { policyPath, memo };
    return load;
  }

  /** Returns undefined if nothing changed. A policy with errors contributes only its diagnostics. */
  async load(current: PolicyInForce): Promise<PolicyInForce | undefined> {
    const config = withFollowedPolicy(this.#config);
    if (this.#previewed?.policyPath === config.policyPath) this.#memo = this.#previewed.memo;
    this.#previewed = undefined;
    const load = await loadPolicy({ files: [], config, othersWait: true }, this.#memo);
    if (load === this.#lastLoad) return undefined;
    this.#lastLoad = load;
    const { diagnostics, promises, guarded, classes } = load;
    if (hasErrors(diagnostics)) return { ...current, diagnostics, bad: true };
    const digest = digestOf(load, dirname(config.policyPath));
    const isSameText = digest === current.digest && current.generation > 0;
    // A policy that runs commands is evaluated on every load, but usually yields the same promises.
    const isSame = isSameText && isDeepStrictEqual([promises, guarded], [current.promises, current.guarded]);
    return {
      generation: current.generation + (isSame ? 0 : 1),
      digest,
      files: [...load.sources.keys()],
      since: (isSameText && current.since) || new Date().toISOString(),
      promises,
      guarded,
      classes,
      diagnostics,
      bad: false,
    };
  }
}

/** File names are hashed relative to the policy's directory, so that hosts can compare digests. */
function digestOf({ sources }: PolicyLoad, directory: string): string {
  const named = new Map([...sources].map(([file, text]) => [`${relative(directory, file)}\0`, text]));
  const hash = createHash("sha256");
  for (const name of [...named.keys()].sort())
    hash
      .update(name)
      .update(named.get(name) ?? "")
      .update("\0");
  return hash.digest("hex");
}
