import { openingAdvice } from "@berth/fleet/ports/port-diagnosis";
import type { PortFaultItem } from "../items/status-items.ts";
import { atMost, type FindingInput, type FindingResult, listed } from "./finding.ts";

export function suspectsFirewall({ code }: PortFaultItem): boolean {
  return code === "FIREWALL_SUSPECTED";
}

export function portLines(faults: readonly PortFaultItem[]): readonly string[] {
  const closed = faults.filter(suspectsFirewall);
  return atMost([
    ...faults.map(({ text }) => text),
    ...new Set(closed.map((fault) => openingAdvice(fault.host, fault))),
  ]);
}

export function uncertainPorts({ network }: FindingInput["status"], hosts: readonly string[]): readonly string[] {
  const faults = (network?.ports ?? []).filter(({ firewall, purpose }) => !firewall && purpose === "peers");
  return portLines(faults.filter(({ host, from }) => hosts.includes(host) || hosts.includes(from)));
}

export function blockedPorts({ status: { network } }: FindingInput): FindingResult | undefined {
  const blocked = (network?.ports ?? []).filter(({ firewall }) => firewall);
  if (blocked.length === 0) return undefined;
  const headline = `A firewall blocks ports of ${listed([...new Set(blocked.map(({ host }) => host))])}`;
  // A fleet that never migrates a guest is healthy without that port.
  const isQuiet = blocked.every(({ purpose }) => purpose === "migration");
  return { headline, lines: portLines(blocked), isQuiet, ...(isQuiet && { level: "note" }) };
}
