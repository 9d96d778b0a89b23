import type { Target } from "./figures.ts";
import type { FleetFigure } from "./fleet-figures.ts";
import type { IdleCost } from "./fleet-idle.ts";
import type { Size } from "./size.ts";

/** The cumulative results of a case. Passed between processes as JSON. */
export interface CaseResult {
  readonly figures?: readonly FleetFigure[];
  readonly costs?: readonly IdleCost[];
  readonly notes?: readonly string[];
  readonly targets?: readonly Target[];
}

export interface CaseInit {
  readonly directory: string;
  readonly size: Size;
}

export interface FleetCase {
  /** The value for `--case`. */
  readonly name: string;
  /** Timeout of the case, about three times its duration on two idle cores. */
  readonly limitSeconds: number;
  readonly measure: (init: CaseInit) => AsyncGenerator<CaseResult>;
}
