/** Only DHCP and DNS entries change live. Other changes need a restart, which would disconnect the guests. */
import { type NetworkSection, parseXml, writeXml } from "@berth/domain-xml";
import { type LiveChange, liveWork } from "./live-changes.ts";
import type { PendingChange } from "./plan-types.ts";
import type { NetworkStep } from "./step.ts";

/** The definitions of one network as XML. `LiveRequest` explains each field. */
export interface NetworkRunningRequest {
  readonly network: string;
  readonly from: string;
  readonly last: string;
  readonly to: string;
  readonly active: string;
  readonly tried: Readonly<Record<string, string>>;
}

export interface NetworkRunningWork {
  readonly steps: readonly NetworkStep[];
  readonly pending: readonly PendingChange[];
}

/** Plans an active network's live changes. Plans nothing if a definition cannot be parsed. */
export function networkRunningWork(request: NetworkRunningRequest): NetworkRunningWork {
  const { network, from, last, to, active, tried } = request;
  const [start, before, after, now] = [from, last, to, active].map((xml) => parseXml(xml));
  if (start?.ok !== true || before?.ok !== true || after?.ok !== true || now?.ok !== true) {
    return { steps: [], pending: [] };
  }
  const roots = { from: start.root, last: before.root, to: after.root, active: now.root, tried };
  const { attempts, deferred } = liveWork(roots, updateFor);
  return {
    steps: attempts.map(({ change: { what, name }, call }) => ({
      ...call,
      network,
      tag: "live",
      reason: what,
      asks: name,
    })),
    pending: deferred.map(({ change: { what }, why }) => ({ what, why, tag: "network cut" })),
  };
}

function updateFor({ differences: [first] }: LiveChange) {
  if (first?.part === undefined) return "guests on the network would lose it";
  const { call, how, element } = first.part;
  return { kind: "update-network", how, section: call as NetworkSection, xml: writeXml(element) } as const;
}
