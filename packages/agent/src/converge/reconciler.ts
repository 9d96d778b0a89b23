import { reasonOf } from "@berth/runtime/agent-error";
import type { HostContext } from "../core/host-context.ts";
import type { Service } from "../core/service.ts";
import type { FleetPass } from "./fleet-pass.ts";
import { awaitedDiskTag, type PassReport } from "./pass-report.ts";
import type { PolicyService } from "./policy-service.ts";

interface Dependencies extends Pick<HostContext, "agent" | "home" | "eventLog"> {
  readonly policyService: Pick<PolicyService, "reload">;
  readonly passes: Pick<FleetPass, "run">;
}

/** The period of the runs while a guest waits for a disk. */
const diskRetryMs = 5_000;

/** Performs one convergence run at a time. A request during a run schedules one more run. */
export class Reconciler implements Service {
  lastReport: PassReport | undefined;
  running: Promise<void> | undefined;
  readonly #deps: Dependencies;
  #again = false;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;
  #isLoadingPolicy = false;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  request(): void {
    if (this.#isStopped) return;
    clearTimeout(this.#timer);
    this.#again = this.running !== undefined;
    if (this.#again) return;
    this.running = this.#run().finally(() => {
      this.running = undefined;
      if (this.#again) this.request();
      else if (!this.#isStopped) this.#timer = setTimeout(() => this.request(), this.#periodMs());
    });
  }

  /** Ignores a change that the current run loaded, or a policy that varies at each load would cause endless runs. */
  onPolicyChanged(): void {
    if (!this.#isLoadingPolicy) this.request();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  #periodMs(): number {
    const periodMs = this.#deps.agent.passPeriodSeconds * 1000;
    const awaitsDisk = this.lastReport?.promises.some(({ pending }) =>
      pending.some(({ tag }) => tag === awaitedDiskTag),
    );
    return awaitsDisk === true ? Math.min(periodMs, diskRetryMs) : periodMs;
  }

  async #run(): Promise<void> {
    const { home, policyService, passes, eventLog } = this.#deps;
    if (!home.hypervisor) return;
    try {
      this.#isLoadingPolicy = true;
      const { generation } = await policyService.reload().finally(() => {
        this.#isLoadingPolicy = false;
      });
      if (generation > 0) this.lastReport = await passes.run();
    } catch (error) {
      // The protocol continues, and the next run retries.
      eventLog.write({ level: "warning", code: "PASS_FAILED", text: reasonOf(error) });
    }
  }
}
