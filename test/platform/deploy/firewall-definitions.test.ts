import { readFileSync } from "node:fs";
import { defaultAgentConfig } from "@berth/runtime/config/agent-config";
import { defaultMoveSettings, directPorts } from "@berth/runtime/config/move-settings";
import { expect, it } from "vitest";
import { defaultPorts, portName } from "../../../packages/fleet/src/ports/port-diagnosis.ts";
import { defaultListen, withNextPort } from "../../../packages/p2p/src/discovery/addresses.ts";

const read = (file: string) => readFileSync(new URL(`../../../deploy/firewall/${file}`, import.meta.url), "utf8");
const purposes = ["peers", "lease", "join", "migration"] as const;

it.each([
  ["berth", purposes.map((purpose) => portName({ purpose, port: defaultPorts[purpose] }))],
  ["berth-status", [`${defaultAgentConfig("/run").httpListen.split(":")[1]}/tcp`]],
])("the firewall definitions of %s have the default ports", (name, ports) => {
  const service = [...read(`${name}.xml`).matchAll(/<port protocol="(\w+)" port="(\d+)"/g)];
  expect(service.map(([, protocol, port]) => `${port}/${protocol}`).sort()).toEqual(ports.toSorted());
  const profile = /^ports=(.*)/m.exec(read("berth.ufw").split(`[${name}]`)[1] ?? "")?.[1] ?? "";
  const listed = profile.split("|").flatMap((group) => {
    const [numbers = "", protocol] = group.split("/");
    return numbers.split(",").map((port) => `${port}/${protocol}`);
  });
  expect(listed.sort()).toEqual(ports.toSorted());
});

it("the firewall definitions of berth-direct have the default range", () => {
  const ports = directPorts(defaultMoveSettings);
  expect(read("berth-direct.xml")).toContain(`<port protocol="tcp" port="${ports[0]}-${ports.at(-1)}"/>`);
  expect(read("berth.ufw").split("[berth-direct]")[1]).toContain(`ports=${ports[0]}:${ports.at(-1)}/tcp`);
});

it("the default join port is the one after the default peer port", () => {
  expect(withNextPort(defaultListen)).toEqual([`/ip4/0.0.0.0/tcp/${defaultPorts.join}`]);
});
