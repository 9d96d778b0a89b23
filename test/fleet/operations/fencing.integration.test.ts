/** No caller can fence a reachable host, whether through the CLI, the socket, HTTP or a remote command. */
import { request } from "node:http";
import { startApi } from "@berth/agent/api/start-api";
import { readAudit } from "@berth/fleet/membership/audit-trail";
import { expect, it, onTestFinished } from "vitest";
import type { DaemonFleet } from "../../../packages/agent/test/daemon/daemon-fleet.ts";
import { builtGuest } from "../../../packages/agent/test/daemon/daemon-guests.ts";
import { typingFleet } from "../../support/fleet/cli-fleet.ts";

const log = { debug() {}, info() {}, warn() {}, error() {}, child: () => log };
const operator = "ann";

/** Starts a host's API on a private socket and a loopback port. */
async function apiOf(fleet: DaemonFleet, host: string) {
  const { agentConfig } = fleet.host(host);
  const config = { ...agentConfig, socketPath: `${agentConfig.socketPath}-test`, httpListen: "127.0.0.1:0" };
  const api = await startApi({ agent: fleet.agent(host), config, log });
  onTestFinished(() => api.close());
  const post = (path: string, body: object) =>
    new Promise<{ status: number | undefined; body: unknown }>((resolve, reject) => {
      request({ socketPath: api.socketPath, method: "POST", path, agent: false }, async (response) => {
        resolve({ status: response.statusCode, body: JSON.parse((await response.toArray()).join("")) });
      })
        .on("error", reject)
        .end(JSON.stringify(body));
    });
  return { post, url: `http://${api.httpAddress}` };
}

async function fleetWithGuestOnH2() {
  const cli = await typingFleet({ guests: [builtGuest("web", { extra: { meta: '{ "prefer=h2" }' } })] });
  const { fleet, calm, berth } = cli;
  if ((await calm()).get("web") !== "h2") {
    await berth("h1", "release web --to h2 --wait");
    await calm();
  }
  const audited = () => readAudit(fleet.host("h1").config.stateDir).map(({ act }) => act);
  return { ...cli, ...(await apiOf(fleet, "h1")), audited };
}

it("refuses every way of fencing a reachable host, audits the refusals, and leaves its guest running", async () => {
  const { fleet, berth, post, url, audited } = await fleetWithGuestOnH2();
  const interruptions = await fleet.watch("h2", "web");
  const { inc, config } = fleet.snapshot("h2").claims;
  const voters = config.voters.filter(({ host }) => host === "h1");
  const fences = [
    [{ kind: "confirm-dead", host: "h2", operator }, "h2 is reachable"],
    [{ kind: "confirm-dead", host: "h1", operator }, "h1 is this host"],
    [{ kind: "takeover", guest: "web", from: "h2", operator }, "h2 is reachable"],
    [{ kind: "reset-quorum", voters, deadHosts: ["h2", "h3"], operator, reason: "test" }, "h2 is reachable"],
    // A quorum reset also fences the hosts that it does not list as dead.
    [{ kind: "reset-quorum", voters, deadHosts: [], operator, reason: "test" }, "h1 has a quorum"],
  ] as const;
  for (const [command, why] of fences) {
    const body = { error: { code: "REFUSED", message: expect.stringContaining(why) } };
    expect(await post("/v1/operate", command)).toMatchObject({ status: 409, body });
    expect(await post("/v1/operate", { ...command, strict: false })).toMatchObject({ status: 409, body });
    expect((await post("/v1/orders", { host: "h3", operator, command })).status).toBe(400);
    expect((await fetch(`${url}/v1/operate`, { method: "POST", body: JSON.stringify(command) })).status).toBe(405);
  }
  await expect(fleet.agent("h1").operate({ host: "h3", command: fences[0][0] })).rejects.toMatchObject({
    code: "NOT_AUTHORISED",
  });
  await expect
    .poll(audited)
    .toEqual(
      expect.arrayContaining([
        "refused: confirm-dead h2",
        "refused: confirm-dead h2, claim web",
        "refused: reset-quorum without h2, h3",
      ]),
    );

  await berth("h3", "confirm-dead h2 --i-have-fenced h2", 6);
  await berth("h3", "takeover web --from h2 --i-have-fenced h2", 6);
  await berth("h3", "reset-quorum --dead h2 --i-have-fenced h2 --reason test", 6);
  await expect.poll(() => berth("h3", "audit")).toMatch(/ops +refused: confirm-dead h2 +.*h2 is reachable/);

  // Wait for the next lease renewal, which would reveal a fence.
  const leaseLeft = () => fleet.snapshot("h2").claims.leaseRemainingMs;
  let previous = leaseLeft();
  const isRenewed = () => {
    const before = previous;
    previous = leaseLeft();
    return previous > before;
  };
  await fleet.until(isRenewed, true);
  expect(fleet.snapshot("h2").claims).toMatchObject({ inc, config: { number: config.number } });
  expect(interruptions()).toEqual([]);
  expect(audited().filter((act) => /^(confirm-dead|reset-quorum)/.test(act))).toEqual([]);
});

it("accepts fencing requests in the released format once the hosts are off, and a dry run changes nothing", async () => {
  const { fleet, post, audited } = await fleetWithGuestOnH2();
  const dryRun = async (command: object) => (await post("/v1/operate", { ...command, dry_run: true })).status;
  const confirm = { kind: "confirm-dead", host: "h2", operator };
  await fleet.cutPower("h2");
  await fleet.until(() => dryRun(confirm), 200, 60_000);
  expect(audited()).not.toContain("confirm-dead h2");
  expect(await post("/v1/operate", confirm)).toMatchObject({ status: 202, body: { taken: "confirm-dead" } });
  await expect.poll(audited).toContain("confirm-dead h2");
  await fleet.settled(["web"], 60_000);

  await fleet.cutPower("h3");
  const voters = fleet.snapshot("h1").claims.config.voters.filter(({ host }) => host === "h1");
  const reset = { kind: "reset-quorum", voters, deadHosts: ["h2", "h3"], operator, reason: "fire" };
  await fleet.until(() => dryRun(reset), 200, 60_000);
  expect((await post("/v1/operate", reset)).status).toBe(202);
  await fleet.until(() => fleet.runningOn("web"), ["h1"], 60_000);
}, 180_000);
