import { defaultPort } from "@berth/p2p/discovery/addresses";
import { defaultMoveSettings } from "@berth/runtime/config/move-settings";
import type { PortOutcome } from "./port-probe.ts";

export interface FleetPort {
  readonly purpose: "peers" | "lease" | "join" | "migration";
  readonly port: number;
}

export interface PortEvidence {
  readonly outcome: PortOutcome;
  readonly isHostUp: boolean;
  readonly isListening: boolean;
}

export type PortFaultCode = "FIREWALL_SUSPECTED" | "HOST_ABSENT";

export interface PortDiagnosis {
  readonly code: PortFaultCode;
  /** Whether a firewall is the cause. False if another cause is equally likely. */
  readonly isFirewall: boolean;
  readonly text: string;
}

/** The ports that the firewalld service and the ufw profile `berth` open. */
export const defaultPorts: Readonly<Record<FleetPort["purpose"], number>> = {
  peers: defaultPort,
  lease: defaultPort,
  join: defaultPort + 1,
  migration: defaultMoveSettings.port,
};

export function portName({ port, purpose }: FleetPort): string {
  return `${port}/${purpose === "lease" ? "udp" : "tcp"}`;
}

function openingCommands(port: FleetPort): { readonly firewalld: string; readonly ufw: string } {
  const [option, name] = defaultPorts[port.purpose] === port.port ? ["service", "berth"] : ["port", portName(port)];
  return {
    firewalld: `firewall-cmd --permanent --add-${option}=${name} && firewall-cmd --reload`,
    ufw: `ufw allow ${name}`,
  };
}

export function openingAdvice(host: string, port: FleetPort): string {
  const { firewalld, ufw } = openingCommands(port);
  return `to open ${portName(port)} in the firewall of ${host}, run there \`${firewalld}\` or \`${ufw}\``;
}

export function diagnosePort(host: string, port: FleetPort, evidence: PortEvidence): PortDiagnosis | undefined {
  const { outcome, isHostUp, isListening } = evidence;
  const subject = `port ${portName(port)} (${port.purpose}) of ${host}`;
  const code: PortFaultCode = outcome === "absent" ? "HOST_ABSENT" : "FIREWALL_SUSPECTED";
  const firewall = (how: string) => ({ code, isFirewall: true, text: `a firewall blocks ${subject}: ${how}` });
  const otherCause = (what: string) => ({ code, isFirewall: false, text: `${subject} ${what}` });
  switch (outcome) {
    case "open":
    case "unknown":
      return undefined;
    case "rejected":
      return firewall("connections are rejected");
    case "refused":
      if (isListening)
        return firewall(
          "connections are refused although its agent runs (unless `listen` there omits its listed address)",
        );
      return otherCause(`refuses connections: ${idleCause(port, isHostUp)}, or a firewall rejects them`);
    case "unreachable":
      if (isHostUp) return firewall("connections are rejected");
      return otherCause("is unreachable: a router cannot reach the host, or a firewall rejects connections");
    case "silent":
      if (isHostUp) return firewall("packets are dropped, while the host answers otherwise");
      return otherCause("does not answer: the host or its network is down, or a firewall drops the packets");
    case "absent":
      if (isHostUp)
        return otherCause("does not answer, nor does ARP: its listed address is out of date, or that network is down");
      return otherCause("does not answer, nor does ARP: the host is down or disconnected");
  }
}

function idleCause({ purpose }: FleetPort, isHostUp: boolean): string {
  if (purpose !== "join") return "its agent is not running";
  return isHostUp ? "no token is open there" : "its agent is not running, no token is open there";
}
