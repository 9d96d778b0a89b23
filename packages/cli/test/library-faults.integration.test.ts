import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { ownLoopback } from "../../../test/support/loopback.ts";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import { buildBundle } from "../build/bundle.ts";
import { run } from "./support/terminal-double.ts";

const pathOf = (file: string) => fileURLToPath(new URL(file, import.meta.url));
const directory = suiteDirectory();
/** Placed where `npm install` would put it, so that Berth's own stack frames also contain `node_modules`. */
const dist = join(directory, "node_modules/berth/packages/cli/dist");
beforeAll(async () => expect(await buildBundle(dist)).toBe(true));

async function provokeFault(entry: string, caller: "event-loop" | "berth") {
  const host = mkdtempSync(join(directory, "host-"));
  const paths = { state_dir: join(host, "state"), run_dir: join(host, "run"), policy: join(host, "none.cf") };
  writeFileSync(join(host, "config.yaml"), JSON.stringify({ ...paths, embedded: true, mdns: false, http_listen: "" }));
  const config = ["--config", join(host, "config.yaml")];
  const address = ownLoopback();
  const init = await run(["fleet", "init", "--host", "h1", "--listen", `/ip4/${address}/tcp/7946`, ...config]);
  expect(init).toMatchObject({ exitCode: 0 });

  const child = spawn(process.execPath, [pathOf("support/write-after-close.ts"), entry, caller, "agent", ...config]);
  const agent = { child, config, log: "", closed: once(child, "close") };
  child.stderr.on("data", (data) => {
    agent.log += data;
  });
  onTestFinished(async () => void (child.kill() && (await agent.closed)));
  await expect.poll(() => agent.log, { timeout: 60_000 }).toContain("AGENT_STARTED");
  const socket = connect(7946, address);
  await once(socket, "connect");
  socket.end().resume();
  return agent;
}

describe.each([
  ["the sources", pathOf("../src/main.ts")],
  ["the bundle", join(dist, "berth.mjs")],
])("an agent that runs from %s", (_, entry) => {
  it("survives an uncaught error of libp2p about a closed connection", async () => {
    const agent = await provokeFault(entry, "event-loop");
    await expect.poll(() => agent.log).toMatch(/PEER_LINK_FAULT.*Cannot write to a stream/);
    expect((await run(["get", "hosts", ...agent.config])).stdout).toMatch(/^h1 +voter +up /m);
    agent.child.kill();
    expect(await agent.closed).toEqual([0, null]);
  });

  it("exits on the same error when its own code made the call", async () => {
    const agent = await provokeFault(entry, "berth");
    await expect.poll(() => agent.child.exitCode).toBeGreaterThan(0);
    await agent.closed;
    expect(agent.log).toContain("Cannot write to a stream");
    expect(agent.log).not.toContain("PEER_LINK_FAULT");
  });
});

it("no file of the bundle or the compiled scripts mixes libp2p with Berth's code", () => {
  const files = readdirSync(dist).filter((name) => /\.[cm]js$/.test(name));
  const containing = (code: RegExp) => files.filter((name) => code.test(readFileSync(join(dist, name), "utf8")));
  const isVendor = (name: string) => name.startsWith("vendor-libp2p");
  const libp2p = containing(/new (StreamState|StreamClosed|MuxerClosed|ConnectionClosed)Error\b/);
  expect(libp2p).not.toEqual([]);
  expect(libp2p.filter((name) => !isVendor(name))).toEqual([]);
  expect(containing(/\bAgentError\b/).filter(isVendor)).toEqual([]);
});
