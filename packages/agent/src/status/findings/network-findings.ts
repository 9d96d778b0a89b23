import type { PeerAddressItem } from "../items/status-items.ts";
import { atMost, type FindingInput, type FindingResult, listed, verb } from "./finding.ts";
import { portLines } from "./port-findings.ts";

const unique = (names: readonly string[]) => [...new Set(names)];

const ipOf = (address: string) => /\/(?:ip[46]|dns[46]?)\/([^/]+)/.exec(address)?.[1] ?? address;

/** Returns the host that dials a path: the end that does not own the address. */
const dialerOf = ({ peer, host }: PeerAddressItem, self: string) => (host === self ? peer : self);

export function lostNetworks({ status: { network, host: self } }: FindingInput): FindingResult | undefined {
  const { paths = [] } = network ?? {};
  const lost = paths.filter(({ state }) => state === "lost");
  const [first] = lost;
  if (first === undefined) return undefined;
  const hasSpare = (peer: string) => paths.filter((path) => path.peer === peer && path.state === "up").length > 1;
  const addresses = unique(lost.map(({ address }) => ipOf(address)));
  const redundancy = lost.every(({ peer }) => hasSpare(peer)) ? "" : ": network redundancy is gone";
  return {
    headline: `${listed(addresses)} ${verb(addresses, "is", "are")} unreachable${redundancy}`,
    lines: atMost(
      lost.map((path) => {
        const left = hasSpare(path.peer) ? "" : "; only one network is left between them";
        return `${dialerOf(path, self)} no longer reaches ${path.host} at ${ipOf(path.address)}${left}`;
      }),
    ),
    on: dialerOf(first, self),
    command: `ping -c 3 ${ipOf(first.address)}`,
  };
}

export function mtuBlackHoles({ status: { network, host: self } }: FindingInput): FindingResult | undefined {
  const { black_holes: holes = [] } = network ?? {};
  const [first] = holes;
  if (first === undefined) return undefined;
  return {
    headline: `Large packets are lost between ${self} and ${listed(unique(holes.map(({ peer }) => peer)))}: check the MTU`,
    lines: atMost(
      holes.map(
        (hole) => `${dialerOf(hole, self)} reaches ${hole.host} at ${ipOf(hole.address)} with small packets only`,
      ),
    ),
    on: dialerOf(first, self),
    command: `tracepath -n ${ipOf(first.address)}`,
  };
}

export function flappingLinks({ status: { network, host: self } }: FindingInput): FindingResult | undefined {
  // An MTU black hole also breaks connections, and has its own finding.
  const explained = new Set(network?.black_holes.map(({ peer }) => peer));
  const flapping = (network?.flapping ?? []).filter(({ peer }) => !explained.has(peer));
  if (flapping.length === 0) return undefined;
  return {
    headline: `The link between ${self} and ${listed(unique(flapping.map(({ peer }) => peer)))} keeps failing`,
    lines: atMost(
      flapping.map(({ peer, address, count, within_seconds: seconds }) => {
        return `the connection to ${peer} at ${address} broke ${count} times in the last ${seconds / 60} minutes`;
      }),
    ),
    on: self,
    command: "ip -s -s link",
  };
}

export function skewedClocks({ status: { network, host: self } }: FindingInput): FindingResult | undefined {
  const { clock_skew: skewed = [] } = network ?? {};
  if (skewed.length === 0) return undefined;
  return {
    headline: `The clock of ${self} differs from that of ${listed(skewed.map(({ peer }) => peer))}`,
    lines: atMost(
      skewed.map(
        ({ peer, offset_seconds: offset }) =>
          `${peer} is ${Math.abs(offset)} s ${offset > 0 ? "ahead of" : "behind"} ${self}`,
      ),
    ),
    command: "timedatectl",
  };
}

/** Blocked UDP needs no attention, so that a fleet whose firewalls admit only TCP stays healthy after an upgrade. */
export function leaseChannelBlocked({ status }: FindingInput): FindingResult | undefined {
  const problems = status.lease_channel?.problems ?? [];
  if (problems.length === 0) return undefined;
  const headline = `a stall of the agent on ${status.host}, or of its TCP connections, can pause its guests`;
  const ports = (status.network?.ports ?? []).filter(({ purpose }) => purpose === "lease");
  return { headline, lines: [...atMost(problems), ...portLines(ports)], isQuiet: true };
}
