import { join } from "node:path";
import type { HypervisorOpener } from "@berth/drivers/driver-table";
import type { XmlResults } from "@berth/drivers/hypervisor";
import { HypervisorConnections } from "@berth/drivers/hypervisor-connections";
import { hasErrors, loadPolicy } from "@berth/host-policy/policy-load";
import { PolicyMemo } from "@berth/host-policy/policy-memo";
import { type GuestType, guestTypes, type Observation } from "@berth/model";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { ConnectionCaches } from "./connection-caches.ts";
import { Pass } from "./pass.ts";
import type { PassEvent } from "./pass-event.ts";
import { countOutcomes, type FailureReport, type PassReport } from "./pass-report.ts";
import { failureOf } from "./plan-execution.ts";
import { PromiseLocks } from "./promise-locks.ts";
import { PromiseRounds } from "./promise-rounds.ts";

export interface ConvergeOptions {
  /** Policy files. If empty, the configured policy is used. */
  readonly files: readonly string[];
  /** Classes to define (`-D`). */
  readonly classes?: readonly string[];
  /** Classes to negate (`-N`). */
  readonly negatedClasses?: readonly string[];
  /** Overrides the bundle sequence (`-b`). */
  readonly bundleSequence?: readonly string[];
  /** Plans and reports without changing anything (`-n`, `berth plan`). @default false */
  readonly dryRun?: boolean;
  /** Evaluates promises regardless of `ifelapsed` (`-K`). A dry run always does. @default false */
  readonly ignoreLocks?: boolean;
  /** Reports how each state is reached (`-v`). @default false */
  readonly explain?: boolean;
  /** On abort, running steps finish, no further step begins, and the report is marked as interrupted. */
  readonly signal?: AbortSignal;
  readonly onEvent?: (event: PassEvent) => void;
}

export type HostObservation = { readonly type: GuestType; readonly uri?: string } & (
  | { readonly observation: Observation }
  | { readonly error: FailureReport }
);

/** Reuse one instance for many convergence runs. Call {@link BerthHost.close} when done, or use `await using`. */
export class BerthHost implements AsyncDisposable {
  readonly #config: BerthConfig;
  readonly #connections: HypervisorConnections;
  readonly #caches: ConnectionCaches;
  readonly #memo = new PolicyMemo();

  constructor(deps: { readonly config: BerthConfig; readonly openHypervisor?: HypervisorOpener }) {
    this.#config = deps.config;
    this.#caches = new ConnectionCaches(deps.config);
    const open = deps.openHypervisor;
    this.#connections = new HypervisorConnections({ config: deps.config, ...(open !== undefined && { open }) });
  }

  /**
   * Failures are in the report. Rejects only on a bug or an unusable state directory (AgentError STATE_FILE_LOCKED).
   */
  async converge(options: ConvergeOptions): Promise<PassReport> {
    const startedAt = new Date();
    const began = performance.now();
    const loadInit = { ...options, config: this.#config };
    let load = await loadPolicy(loadInit, this.#memo);
    const pass = new Pass(
      { config: this.#config, connections: this.#connections, caches: this.#caches },
      {
        dryRun: options.dryRun ?? false,
        explain: options.explain ?? false,
        onEvent: options.onEvent ?? (() => {}),
        ...(options.signal !== undefined && { signal: options.signal }),
      },
    );
    const rounds = new PromiseRounds(pass, this.#locks(options));
    // Classes from promise outcomes may enable more promises and reports. Like CFEngine, evaluate up to three rounds.
    for (let round = 0; round < 3 && !hasErrors(load.diagnostics); round += 1) {
      await rounds.run(load.promises);
      const defined = rounds.definedClasses(load.classes);
      if (defined.length === 0 || options.dryRun === true) break;
      load = await loadPolicy({
        ...loadInit,
        classes: [...(options.classes ?? []), ...rounds.definedClasses(new Set())],
      });
    }
    return {
      startedAt: startedAt.toISOString(),
      durationSeconds: (performance.now() - began) / 1000,
      dryRun: options.dryRun ?? false,
      interrupted: options.signal?.aborted ?? false,
      diagnostics: load.diagnostics,
      reports: load.reports,
      promises: rounds.reports,
      hypervisors: pass.hypervisors,
      counts: countOutcomes(rounds.reports),
    };
  }

  /** Includes what is not promised. @param types defaults to the hypervisors that need no configuration */
  async observations(types: readonly GuestType[] = guestTypes): Promise<readonly HostObservation[]> {
    return Promise.all(
      types.map(async (type): Promise<HostObservation> => {
        let uri: string | undefined;
        try {
          uri = this.#connections.uriOf(type);
          const hypervisor = await this.#connections.get(uri);
          return { type, uri, observation: await hypervisor.observe({ sizes: true }) };
        } catch (error) {
          return { type, ...(uri !== undefined && { uri }), error: failureOf(error) };
        }
      }),
    );
  }

  async guestDefinitions(uri: string, names: readonly string[]): Promise<XmlResults> {
    return (await this.#connections.get(uri)).domainXml(names, "inactive");
  }

  async networkDefinitions(uri: string, names: readonly string[]): Promise<XmlResults> {
    return (await this.#connections.get(uri)).networkXml(names, "inactive");
  }

  async close(): Promise<void> {
    await this.#connections.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #locks({ dryRun, ignoreLocks }: ConvergeOptions): PromiseLocks | undefined {
    if (dryRun === true || ignoreLocks === true) return undefined;
    return new PromiseLocks(join(this.#config.stateDir, "promise-locks.json"), () => Math.floor(Date.now() / 1000));
  }
}
