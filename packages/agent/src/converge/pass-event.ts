import type { Step } from "@berth/planner";
import type { HypervisorReport, PromiseReport, StepReport } from "./pass-report.ts";

export type PassEvent =
  | { readonly kind: "hypervisor"; readonly report: HypervisorReport }
  /** Emitted without `report` when a step begins, and with `report` when it ends. */
  | { readonly kind: "step"; readonly name: string; readonly step: Step; readonly report?: StepReport }
  | { readonly kind: "promise-ended"; readonly report: PromiseReport };
