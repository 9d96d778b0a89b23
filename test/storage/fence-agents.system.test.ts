/** Tests Debian's fence agents against simulated devices on loopback. */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fencingCheck } from "@berth/agent/doctor/fencing-check";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { expect, it, onTestFinished, vi } from "vitest";
import { agentConfigOf, fencingOwner } from "../support/fencing-owner.ts";
import { suiteDirectory } from "../support/test-directory.ts";
import { bmcLogin, SimulatedBmc } from "./simulated-bmc.ts";

vi.setConfig({ testTimeout: 180_000 });

const directory = suiteDirectory();
const lost = { host: "h1", inc: 3 };

function secret(value: string) {
  writeFileSync(join(directory, value), `${value}\n`, { mode: 0o600 });
  return { file: join(directory, value) };
}

const login = { ip: "127.0.0.1", username: bmcLogin.username, password: secret(bmcLogin.password) };

async function startBmc() {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  const { port } = socket.address();
  await once(socket.close(), "close");
  const bmc = await SimulatedBmc.start({ address: "127.0.0.1", port });
  onTestFinished(() => bmc[Symbol.asyncDispose]());
  const device = (more: object = {}) => ({
    agent: "fence_ipmilan",
    parameters: { ...login, lanplus: true, cipher: 3, power_wait: 0, ...more },
    hosts: { h1: { ipport: port } },
  });
  return { bmc, device };
}

async function doctor(devices: object, hypervisorMembers = ["h1"]): Promise<string[]> {
  const agent = agentConfigOf({ fencing: { devices } });
  const host = { config: defaultConfig, agent, hostname: "h2", isMember: true, root: "", hypervisorMembers };
  return (await fencingCheck.run(host)).map(({ health, text }) => `${health}: ${text}`);
}

it("fence_ipmilan powers a host off once for all its guests, and doctor shows its status", async () => {
  const { bmc, device } = await startBmc();
  const devices = { bmc: device() };
  expect(await doctor(devices)).toEqual(["ok: bmc (fence_ipmilan, cuts power): status is on for h1"]);
  const { fencing } = fencingOwner({ fencing: { devices } });
  await Promise.all(["a", "b", "c"].map((guest) => fencing.fence(lost, guest)));
  expect(await doctor(devices)).toEqual(["warning: bmc: the status of h1 is off"]);
  expect(bmc.requests).toEqual(["off"]);
});

it("a reboot falls back to the next level, and power-cycles both devices of that level", async () => {
  const [first, a, b] = await Promise.all([startBmc(), startBmc(), startBmc()]);
  const devices = { first: first.device({ password: secret("wrong-pass") }), a: a.device(), b: b.device() };
  const { fencing, codes } = fencingOwner(
    { fencing: { devices, levels: ["first", ["a", "b"]], action: "reboot" } },
    [],
    0,
  );
  expect(await fencing.fence(lost, "db")).toBe("h1 fenced from the disks of db (a, b)");
  await expect.poll(() => codes, { timeout: 90_000 }).toEqual(["HOST_POWERED_ON", "HOST_POWERED_ON"]);
  expect([first, a, b].map(({ bmc }) => bmc.requests.join())).toEqual(["", "off,on", "off,on"]);
});

it("doctor reports each misconfigured device without printing its secret", async () => {
  const { bmc, device } = await startBmc();
  const found = await doctor(
    {
      refused: device({ password: secret("wrong-pass"), verbose: true }),
      misspelled: device({ pasword: secret("wrong-pass"), login_timeout: "soon", privlvl: "root" }),
      incomplete: { agent: "fence_apc", hosts: { h1: { ip: "127.0.0.1" } } },
      absent: { agent: "fence_absent", hosts: { h1: {} } },
      fabric: { agent: "fence_scsi", cuts: "power", hosts: { h1: { key: 1 } } },
    },
    ["h1", "h2"],
  );
  expect(found).toEqual([
    expect.stringMatching(/^error: h1 cannot be fenced by refused: .*fence_ipmilan failed with exit code 1: ./),
    expect.stringMatching(
      /^error: misspelled, h1: .*no parameter pasword; login_timeout must be a whole .*privlvl must be one of/,
    ),
    expect.stringMatching(/^error: incomplete, h1: .*the parameter username is missing/),
    expect.stringMatching(/^error: absent: .*install the package fence-agents/),
    "error: fabric: fence_scsi cuts a host's storage, not its power",
    expect.stringMatching(/^error: no power device lists h2/),
  ]);
  expect(found.join()).not.toContain("wrong-pass");
  expect(bmc.requests).toEqual([]);
});

it("doctor reads the metadata of fence_nfsd", async () => {
  const agent = join(import.meta.dirname, "../../deploy/fence/fence_nfsd");
  expect(
    await doctor({ nfs: { agent, parameters: { ip: "127.0.0.1" }, hosts: { h1: { plug: "127.0.0.2" } } } }),
  ).toEqual(["error: nfs, h1: the parameter identity_file is missing"]);
});

it("fence_redfish forces a host off", async () => {
  const pem = join(directory, "bmc.pem");
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bmc -days 1".split(" ");
  execFileSync("openssl", [...request, "-keyout", pem, "-out", `${pem}.crt`], { stdio: "pipe" });
  const resets: string[] = [];
  const authorization = `Basic ${btoa(`${bmcLogin.username}:${bmcLogin.password}`)}`;
  const server = createServer(
    { key: readFileSync(pem), cert: readFileSync(`${pem}.crt`) },
    async (incoming, response) => {
      if (incoming.headers.authorization !== authorization) return void response.writeHead(401).end("{}");
      if (incoming.method === "POST" && incoming.url === "/reset")
        resets.push(JSON.parse(await text(incoming)).ResetType);
      const Actions = { "#ComputerSystem.Reset": { target: "/reset" } };
      const resources: Record<string, object> = {
        "/redfish/v1": { Systems: { "@odata.id": "/systems" } },
        "/systems": { Members: [{ "@odata.id": "/systems/1" }] },
        "/systems/1": { PowerState: resets.at(-1) === "ForceOff" ? "Off" : "On", Actions },
      };
      response.end(JSON.stringify(resources[incoming.url ?? ""] ?? {}));
    },
  ).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const hosts = { h1: { ipport: (server.address() as AddressInfo).port } };
  const devices = { bmc: { agent: "fence_redfish", parameters: { ...login, ssl_insecure: true }, hosts } };
  vi.stubEnv("no_proxy", "127.0.0.1");
  expect(await doctor(devices)).toEqual(["ok: bmc (fence_redfish, cuts power): status is on for h1"]);
  await fencingOwner({ fencing: { devices } }).fencing.fence(lost, "db");
  expect(resets).toEqual(["ForceOff"]);
});
