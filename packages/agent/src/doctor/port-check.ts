import { existsSync } from "node:fs";
import { createServer } from "node:net";
import { openingAdvice } from "@berth/fleet/ports/port-diagnosis";
import { defaultListen } from "@berth/p2p/discovery/addresses";
import { AgentError } from "@berth/runtime/agent-error";
import { agentClient } from "../api/client.ts";
import { listed } from "../status/findings/finding.ts";
import { suspectsFirewall } from "../status/findings/port-findings.ts";
import type { PortCheck } from "../status/health/port-monitor.ts";
import { type CheckedHost, type CheckResult, failure, type HostCheck, ok, warning } from "./host-check.ts";

/** Checks that this host and its peers reach each other's ports or, without an agent, that the peer port is free. */
export const portCheck: HostCheck = { name: "port", run };

async function run({ agent, isMember, memberName, hostname, peerCount }: CheckedHost): Promise<readonly CheckResult[]> {
  if (isMember && existsSync(agent.socketPath)) {
    if (peerCount === 0) return ok("the agent is listening; there is no peer yet to test the firewall");
    try {
      const check = await agentClient({ socketPath: agent.socketPath, deadlineMs: 20_000 }).checkPorts();
      return portResults(check, memberName ?? hostname);
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      return warning(`not checked: ${error.message}`, "run `berth doctor` as root while the agent runs");
    }
  }
  const addresses = agent.listen.length > 0 ? agent.listen : defaultListen;
  const found = (await Promise.all(addresses.map(whyNotFree))).flatMap((reason) => reason ?? []);
  if (found.length > 0)
    return failure(
      found.join("; "),
      "stop the program that uses the port, or choose another port with `listen` in the configuration",
    );
  const free = `${addresses.join(", ")} available`;
  if (!isMember) return ok(`${free}; peers test the firewall once this host has joined`);
  return warning(`${free}; not checked from peers`, "start the agent");
}

export function portResults({ checked_by: peers, faults }: PortCheck, self: string): readonly CheckResult[] {
  const results = [...Map.groupBy(faults, ({ text }) => text).values()].flatMap((group) => {
    const [fault] = group;
    if (fault === undefined) return [];
    const isFatal = fault.firewall && fault.purpose === "peers" && fault.host === self;
    const text = `from ${listed([...new Set(group.map(({ from }) => from))])}: ${fault.text}`;
    const remedy = suspectsFirewall(fault)
      ? openingAdvice(fault.host, fault)
      : `check ${fault.host}'s power, network and address`;
    return (isFatal ? failure : warning)(text, remedy);
  });
  if (results.length > 0) return results;
  if (peers.length > 0) return ok(`reachable from ${listed(peers)}`);
  return warning(
    "not checked: no peer could probe this host",
    "this check needs a reachable peer that runs this release or a later one",
  );
}

async function whyNotFree(address: string): Promise<string | undefined> {
  const [, , where = "", , number = ""] = address.split("/");
  const server = createServer();
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  server.once("error", (error: NodeJS.ErrnoException) => {
    resolve(
      `${address} cannot be used: ${error.code === "EADDRINUSE" ? "another program is using it" : error.message}`,
    );
  });
  server.listen({ host: where, port: Number(number), exclusive: true }, () => server.close(() => resolve(undefined)));
  return promise;
}
