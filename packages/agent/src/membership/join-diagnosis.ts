import { endpointsOf } from "@berth/p2p/lease-channel/endpoints";
import { defaultPorts, diagnosePort, openingAdvice } from "../core/host-facts/port-diagnosis.ts";
import { isAnswer, isLoopback, probePort } from "../core/host-facts/port-probe.ts";

/** Returns undefined if the token's addresses are reachable or the cause is unknown. */
export async function diagnoseJoin(addresses: readonly string[]): Promise<string | undefined> {
  const endpoints = (await Promise.all(addresses.map(endpointsOf))).flat();
  const [first] = endpoints;
  if (first === undefined) return undefined;
  // Probe the peer port only beside the default join port. Another port may be forwarded, and its neighbor may belong
  // to another program.
  const peerEndpoints = endpoints
    .filter((endpoint) => endpoint.port === defaultPorts.join && !isLoopback(endpoint))
    .map(({ ip }) => ({ ip, port: defaultPorts.peers }));
  const [outcome, ofPeerPort] = await Promise.all([probePort(endpoints), probePort(peerEndpoints)]);
  const isHostUp = outcome === "refused" ? ofPeerPort === "open" : isAnswer(ofPeerPort);
  const host = [...new Set(endpoints.map(({ ip }) => ip))].join(" and ");
  const port = { purpose: "join", port: first.port } as const;
  const text = diagnosePort(host, port, { outcome, isHostUp, isListening: false })?.text;
  return text === undefined || outcome === "absent" ? text : `${text}; ${openingAdvice("that host", port)}`;
}
