import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { diagnosePort, openingAdvice } from "@berth/fleet/ports/port-diagnosis";
import { probePort } from "@berth/fleet/ports/port-probe";
import { expect, it } from "vitest";
import { portResults } from "../../src/doctor/port-check.ts";

const peers = { purpose: "peers", port: 7946 } as const;

it("distinguishes an open port from a closed one", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const endpoints = [{ ip: "127.0.0.1", port: (server.address() as AddressInfo).port }];
  expect(await probePort(endpoints)).toBe("open");
  await once(server.close(), "close");
  expect(await probePort(endpoints)).toBe("refused");
});

it.each([
  ["rejected", false, true, /a firewall blocks port 7946\/tcp \(peers\) of h2/],
  ["silent", true, true, /a firewall blocks/],
  ["silent", false, false, /is down, or a firewall/],
  ["refused", true, true, /a firewall blocks/],
  ["refused", false, false, /agent is not running, or a firewall/],
  ["unreachable", false, false, /router .* or a firewall/],
  ["absent", false, false, /host is down or disconnected$/],
] as const)("outcome %s (agent known to be running: %s) proves a firewall: %s", (outcome, isUp, isFirewall, text) => {
  const diagnosis = diagnosePort("h2", peers, { outcome, isHostUp: isUp, isListening: isUp });
  const code = outcome === "absent" ? "HOST_ABSENT" : "FIREWALL_SUSPECTED";
  expect(diagnosis).toEqual({ code, isFirewall, text: expect.stringMatching(text) });
});

it("recommends the shipped firewall service definitions only for default ports", () => {
  expect(openingAdvice("h2", peers)).toMatch(/--add-service=berth.*ufw allow berth/);
  expect(openingAdvice("h2", { purpose: "lease", port: 9000 })).toMatch(/--add-port=9000\/udp.*ufw allow 9000\/udp/);
});

it("doctor reports a port as ok only if a peer has checked it", () => {
  const fault = { ...peers, host: "h1", from: "h2", firewall: true, text: "a firewall blocks it" };
  expect(portResults({ checked_by: ["h2"], faults: [] }, "h1")).toMatchObject([{ health: "ok" }]);
  expect(portResults({ checked_by: [], faults: [] }, "h1")).toMatchObject([{ health: "warning" }]);
  expect(portResults({ checked_by: ["h2", "h3"], faults: [fault] }, "h1")).toMatchObject([{ health: "error" }]);
});
