import type { Metrics } from "@libp2p/interface";
import type { PeerTally } from "../peer-tally.ts";
import type { PortProbes } from "./port-probes.ts";

const inboundErrors = "libp2p_connection_manager_dials_inbound_errors_total";

/** libp2p reports refused connections only to its metrics, so this stub watches that one counter. */
export function upgradeFailures(tally: Pick<PeerTally, "warn">, probes: PortProbes): Metrics {
  const noop = {
    update() {},
    increment() {},
    decrement() {},
    reset() {},
    observe() {},
    timer: () => () => {},
  };
  const failures = {
    ...noop,
    increment: (causes: Readonly<Record<string, number | true>>) => {
      if (probes.explainsFailure()) return;
      for (const cause of Object.keys(causes)) tally.warn("refused", `a connection was refused: ${cause}`);
    },
  };
  const metrics = {
    trackMultiaddrConnection() {},
    trackProtocolStream() {},
    registerMetric: () => noop,
    registerMetricGroup: () => noop,
    registerCounter: () => noop,
    registerCounterGroup: (name: string) => (name === inboundErrors ? failures : noop),
    registerHistogram: () => noop,
    registerHistogramGroup: () => noop,
    registerSummary: () => noop,
    registerSummaryGroup: () => noop,
    traceFunction: <F>(_name: string, traced: F) => traced,
    createTrace: () => undefined,
  };
  // The interface overloads each method for callbacks that are not used here.
  return metrics as unknown as Metrics;
}
