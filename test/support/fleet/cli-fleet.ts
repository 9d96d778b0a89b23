import { startApi } from "@berth/agent/api/start-api";
import { profiles } from "@berth/claims";
import { expect, onTestFinished } from "vitest";
import { DaemonFleet, type DaemonFleetInit } from "../../../packages/agent/test/daemon/daemon-fleet.ts";
import { run } from "../../../packages/cli/test/support/terminal-double.ts";

const log = { debug() {}, info() {}, warn() {}, error() {}, child: () => log };

/** Starts a fleet that stops when the test ends. */
export async function typingFleet(init: DaemonFleetInit) {
  const fleet = await DaemonFleet.start({ profile: profiles.lan, ...init });
  onTestFinished(() => fleet[Symbol.asyncDispose]());
  const runCli = async (host: string, line: string) => {
    const { agentConfig, config } = fleet.host(host);
    const api = await startApi({ agent: fleet.agent(host), config: { ...agentConfig, httpListen: "" }, log });
    const environment = { USER: "ops", BERTH_SOCKET: agentConfig.socketPath, BERTH_STATE_DIR: config.stateDir };
    return run(line.split(" "), { environment }).finally(() => api.close());
  };
  /** Runs a command, checks its exit code, and returns its stdout and stderr. */
  const berth = async (host: string, line: string, exitCode = 0) => {
    const result = await runCli(host, line);
    expect(result.exitCode, `${line}: ${result.stderr}`).toBe(exitCode);
    return result.stdout + result.stderr;
  };
  const items = async <Item = Record<string, unknown>>(host: string, line: string): Promise<Item[]> =>
    JSON.parse((await runCli(host, `${line} -o json`)).stdout).items;
  /** Waits until each guest runs on one host, and every agent knows this and sees its peers up and holding a lease. */
  const calm = async () => {
    const hostOfGuest = await fleet.settled(
      init.guests.map(({ name }) => name),
      60_000,
    );
    const up = fleet.hosts.filter(({ agent }) => agent !== undefined).map(({ host }) => host);
    for (const host of up) {
      const isFit = (other: string) => {
        const { peers, gossip } = fleet.snapshot(host);
        const isUp = other === host || peers.some(({ member, state }) => member.hostId === other && state === "up");
        return (
          isUp && gossip.some(({ what: { origin, body } }) => origin === other && body?.kind === "host" && body.leased)
        );
      };
      await fleet.until(() => up.filter(isFit), up);
      const running = async () => (await items(host, "get guests")).filter(({ state }) => state === "running");
      await fleet.until(
        async () => new Map((await running()).map((one) => [one.name, one.host])),
        new Map(hostOfGuest),
      );
    }
    return hostOfGuest;
  };
  return { fleet, berth, items, calm };
}
