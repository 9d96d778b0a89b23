import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { RunningAgent } from "@berth/agent/api/running-agent";
import { startApi } from "@berth/agent/api/start-api";
import { expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../../support/test-directory.ts";

type FenceResponse = Awaited<ReturnType<NonNullable<RunningAgent["fencePeer"]>>>;

const handler = fileURLToPath(new URL("../../../deploy/drbd-fence-peer", import.meta.url));
const silent = { debug() {}, info() {}, warn() {}, error() {}, child: () => silent };
const pending: FenceResponse = { kind: "pending", why: "no quorum" };

function host({ isMember = true } = {}) {
  const directory = testDirectory();
  if (isMember) writeFileSync(join(directory, "fleet.json"), "{}");
  // The PATH that the kernel gives to usermode helpers.
  const env = {
    HOME: directory,
    PATH: "/sbin:/usr/sbin:/bin:/usr/bin",
    BERTH_RUN_DIR: directory,
    BERTH_STATE_DIR: directory,
  };
  return {
    async run(resource: string) {
      const child = spawn(handler, { env: { ...env, DRBD_RESOURCE: resource } });
      onTestFinished(() => void child.kill());
      const [stderr, [code]] = await Promise.all([child.stderr.toArray(), once(child, "close")]);
      return { code, stderr: stderr.join("") };
    },
    async serve(respond: (resource: string) => FenceResponse) {
      const agent = {
        fencePeer: async (resource: string) => respond(resource),
        onEvent: () => () => {},
        snapshot: () => ({ self: "h1" }),
      };
      const config = { socketPath: join(directory, "agent.sock"), socketGroup: "", httpListen: "", httpNames: [] };
      const api = await startApi({ agent: agent as unknown as RunningAgent, config, log: silent });
      onTestFinished(() => api.close());
      return api;
    },
  };
}

test("the fence-peer handler exits 4 once the peer is recorded as outdated, and keeps waiting across an agent restart", async () => {
  const { run, serve } = host();
  const waiting = Promise.withResolvers<void>();
  let requests = 0;
  const first = await serve(() => {
    if (++requests === 3) waiting.resolve();
    return pending;
  });
  const ended = run("r0");
  expect(await Promise.race([ended, waiting.promise])).toBeUndefined();
  await first.close();
  await serve((resource) => (resource === "r0" ? { kind: "recorded" } : pending));
  expect(await ended).toEqual({ code: 4, stderr: "" });
  expect(await run("r0")).toEqual({ code: 4, stderr: "" });
});

test("the fence-peer handler exits 1 on every failure, which DRBD does not act on", async () => {
  const member = host();
  await member.serve(() => ({ kind: "refused", why: "h1 does not own db" }));
  expect(await member.run("r0")).toEqual({ code: 1, stderr: expect.stringContaining("h1 does not own db") });
  expect(await member.run("")).toEqual({ code: 1, stderr: expect.stringContaining("DRBD_RESOURCE") });
  expect(await member.run("--help")).toMatchObject({ code: 1 });
  expect(await host({ isMember: false }).run("r0")).toEqual({ code: 1, stderr: expect.stringContaining("no agent") });
});
