/** Checks the exact output of commands that query the agent, in a fleet with one unreachable host. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeEach, describe, expect, it } from "vitest";
import { type FakeAgent, startFakeFleet } from "./support/fake-agent.ts";
import { fleetSnapshot, witnessSnapshot } from "./support/fleet-fixture.ts";
import { type Run, type RunInit, run } from "./support/terminal-double.ts";

let directory = "";
let agent: FakeAgent;
beforeEach(async () => {
  ({ directory, agent } = await startFakeFleet());
});

function berth(line: string, init: RunInit = {}): Promise<Run> {
  return run([...line.split(" "), "--socket", agent.socketPath], init);
}

function readable({ exitCode, stdout, stderr }: Run): string {
  return `--- exit code ${exitCode}\n--- stdout\n${stdout}--- stderr\n${stderr}`;
}

describe("a fleet with an unreachable host", () => {
  it.each([
    "status",
    "get guests",
    "get hosts",
    "get hosts -o wide",
    "get networks",
    "get claims",
    "get promises",
    "peers",
    "events",
    "describe guest/web1",
    "describe host/h2",
    "explain web1",
    "explain guest/web3",
    "explain batch1",
    "explain batch1 --on h2",
    "explain web1 --on h3",
  ])("matches the golden output of %s", async (line) => {
    const file = `golden/fleet-${line.replaceAll(/[^a-z0-9]+/g, "-")}.txt`;
    await expect(readable(await berth(line))).toMatchFileSnapshot(file);
  });

  it("shows an unreachable host's guests as unknown, whatever that host last reported", async () => {
    const { stdout } = await berth("get guests web3 batch1 -o json");
    const { items, partial, unreachable, asSeenBy } = JSON.parse(stdout);
    expect(asSeenBy).toBe("h1");
    expect(partial).toBe(true);
    expect(unreachable).toEqual([{ host: "h3", reason: "h3 unreachable 42s", age_seconds: 42 }]);
    expect(items.map((item: { state: string; state_reason: string }) => [item.state, item.state_reason])).toEqual([
      ["unknown", "h3 unreachable 42s"],
      ["unknown", "h3 unreachable 42s"],
    ]);
  });

  it("shows a guest as off only once every host is reachable and none runs it", async () => {
    const { peers, gossip } = fleetSnapshot();
    agent.setSnapshot(
      fleetSnapshot({
        peers: peers.map((peer) => ({ ...peer, state: "up" as const, heardAgeMs: 100 })),
        gossip: gossip.filter(({ what }) => what.key !== "guest/web3"),
      }),
    );
    const { stdout } = await berth("get guests batch1 --no-headers");
    expect(stdout).toMatch(/^batch1 +- +off +running +- +0s\n$/);
  });

  it("lists only the new owner after a failover, not the fenced host's copy", async () => {
    const { gossip } = fleetSnapshot();
    const [old] = gossip.filter(({ what }) => what.key === "guest/web3");
    if (old?.what.body?.kind !== "guest") throw new TypeError("the fixture has no web3");
    const taken = { ...old.what, origin: "h2", body: { ...old.what.body, owner: "h2", epoch: 2 } };
    agent.setSnapshot(fleetSnapshot({ gossip: [...gossip, { ageMs: 10, what: taken }] }));
    const { stdout } = await berth("get guests web3 --no-headers");
    expect(stdout).toMatch(/^web3 +h2 +running +running +h2 +0s\n$/);
  });

  it("ignores the outdated advert of a former owner that has just restarted", async () => {
    const { gossip } = fleetSnapshot();
    const [entry] = gossip.filter(({ what }) => what.key === "guest/web2");
    if (entry?.what.body?.kind !== "guest") throw new TypeError("the fixture has no web2");
    const { body } = entry.what;
    const back = { ...entry.what, origin: "w", body: { ...body, owner: "w", epoch: 0, state: "off" as const } };
    agent.setSnapshot(fleetSnapshot({ gossip: [{ ageMs: 10, what: back }, ...gossip] }));
    const { stdout } = await berth("get guests web2 --no-headers");
    expect(stdout).toMatch(/^web2 +h2 +running +running +h2 +0s\n$/);
  });

  it("ignores even recent gossip about a host that it has never reached", async () => {
    const { peers, gossip } = fleetSnapshot();
    const never = peers.map((peer) => {
      if (peer.state === "up") return peer;
      const { heardAgeMs: _, ...rest } = peer;
      return rest;
    });
    agent.setSnapshot(
      fleetSnapshot({ upMs: 5_000, peers: never, gossip: gossip.map((entry) => ({ ...entry, ageMs: 10 })) }),
    );
    expect((await berth("get guests web3 --no-headers")).stdout).toMatch(
      /^web3 +h3 +unknown \(h3 never reached\) +running +h3 +5s\n$/,
    );
  });

  it("reports a broken link, not a failed host, when other hosts can reach it", async () => {
    const { peers } = fleetSnapshot();
    agent.setSnapshot(
      fleetSnapshot({ peers: peers.map((peer) => ({ ...peer, heardBy: peer.state === "down" ? ["h2"] : [] })) }),
    );
    expect((await berth("status")).stdout).toContain("h3 unreachable 42s, reachable from h2");
    expect(await berth("confirm-dead h3 --i-have-fenced h3 --operator ann")).toMatchObject({
      exitCode: 6,
      stderr: expect.stringContaining("h3 is reachable from h2, though not from h1"),
    });
    expect(agent.operated).toEqual([]);
  });

  it("warns that a guest in gossip mode may also run on an unreachable host", async () => {
    const { gossip } = fleetSnapshot();
    const relaxed = gossip.map(({ ageMs, what }) => {
      if (what.body?.kind !== "guest" || what.body.guest !== "web2") return { ageMs, what };
      return { ageMs, what: { ...what, body: { ...what.body, mode: "gossip" as const } } };
    });
    agent.setSnapshot(fleetSnapshot({ gossip: relaxed }));
    expect((await berth("status")).stdout).toContain("  web2: gossip mode, so h3 may run it as well\n");
    expect((await berth("explain web2 --on h2")).stdout).toMatch(/claim +yes +h2 owns it, epoch 1; gossip mode: /);
  });

  it("exits with 2 under --detailed-exitcode if a finding needs attention, and otherwise with 0", async () => {
    expect((await berth("status --detailed-exitcode")).exitCode).toBe(2);
    const { peers, gossip, policy, observation } = fleetSnapshot();
    agent.setSnapshot(
      fleetSnapshot({
        degraded: [],
        wallClockMs: Date.UTC(2026, 4, 17, 14),
        peers: peers.map((peer) => ({ ...peer, state: "up" as const, heardAgeMs: 100 })),
        gossip: gossip.filter(({ what }) => what.key !== "guest/db1" || what.origin === "h1"),
        policy: { ...policy, promises: policy.promises.filter(({ name }) => name !== "batch1") },
        ...(observation === undefined ? {} : { observation }),
      }),
    );
    const healthy = await berth("status --detailed-exitcode");
    expect(healthy.stdout).toMatch(/^fleet shop, as seen by h1: all is well\n/);
    expect(healthy.exitCode).toBe(0);
  });

  it("escapes control characters in the agent's response", async () => {
    agent.setSnapshot(fleetSnapshot({ degraded: ["bad\u001b[2Jnews"] }));
    expect((await berth("status")).stdout).toContain("bad\\x1b[2Jnews");
  });
});

describe("a witness", () => {
  it.each(["status", "explain web1", "explain web1 --on h1", "drain"])(
    "matches the golden output of %s and sends no command",
    async (line) => {
      agent.setSnapshot(witnessSnapshot());
      const file = `golden/witness-${line.replaceAll(/[^a-z0-9]+/g, "-")}.txt`;
      await expect(readable(await berth(line))).toMatchFileSnapshot(file);
      expect(agent.operated).toEqual([]);
    },
  );
});

describe("resource names", () => {
  it("exit with 4 and a suggestion if they are unknown", async () => {
    expect(await berth("get guests web9")).toMatchObject({
      exitCode: 4,
      stderr: 'berth get: no guest "web9" in the fleet, as seen by h1\n  Did you mean web1?\n',
    });
    expect((await berth("describe guest/web9")).exitCode).toBe(4);
    expect((await berth("explain web1 --on h9")).exitCode).toBe(4);
    expect((await berth("drain h9")).exitCode).toBe(4);
  });

  it("exit with 64 if their kind is invalid", async () => {
    expect(await berth("describe gest/web1")).toMatchObject({
      exitCode: 64,
      stderr: expect.stringContaining("Did you mean guest?"),
    });
    expect((await berth("explain host/h1")).exitCode).toBe(64);
    expect((await berth("events --since someday")).exitCode).toBe(64);
  });
});

describe("an unknown name", () => {
  it.each<[string, string]>([
    ["describe guest/wev1", "Did you mean web1?"],
    ["describe host/h22", "Did you mean h2?"],
    ["explain wev1", "Did you mean web1?"],
    ["explain web1 --on h22", "Did you mean h2?"],
  ])("makes %s exit with 4 and suggest the closest name", async (line, suggestion) => {
    const { exitCode, stdout, stderr } = await berth(line);
    expect({ exitCode, stdout }).toEqual({ exitCode: 4, stdout: "" });
    expect(stderr).toContain(suggestion);
  });
});

describe("startup of berth status", () => {
  it("loads only the API client and commander, without schema, YAML or network libraries", async () => {
    const list = join(directory, "loaded");
    const source = fileURLToPath(new URL("../src/main.ts", import.meta.url));
    const hook = new URL("./support/loaded-modules.mjs", import.meta.url).href;
    const script = `import(${JSON.stringify(source)}).then(({ main }) => main(["status", "--socket", ${JSON.stringify(agent.socketPath)}]))`;
    const child = spawn(process.execPath, ["--import", hook, "--input-type=module", "-e", script], {
      env: { ...process.env, LOADED_MODULES: list },
      stdio: "ignore",
    });
    const [exitCode] = await once(child, "exit");
    expect(exitCode).toBe(0);
    const files = readFileSync(list, "utf8")
      .split("\n")
      .filter((url) => url.startsWith("file:"));
    const libraries = files.flatMap((url) => /node_modules\/([^/]+)/.exec(url)?.[1] ?? []);
    expect([...new Set(libraries)]).toEqual(["commander"]);
    expect(files.length - libraries.length).toBeLessThan(60);
  });
});

describe("a host that reaches no other host", () => {
  it("lists the possible causes and remedies, except just after startup", async () => {
    const { peers } = fleetSnapshot();
    agent.setSnapshot(fleetSnapshot({ peers: peers.map((peer) => ({ ...peer, state: "down" as const })) }));
    const { stdout } = await berth("status");
    expect(stdout).toContain("no other host is reachable: h1 is partitioned, the hosts have new addresses");
    expect(stdout).toContain("set `peer_addresses` on each host");
    agent.setSnapshot(
      fleetSnapshot({ peers: peers.map((peer) => ({ ...peer, state: "down" as const })), upMs: 3_000 }),
    );
    expect((await berth("status")).stdout).not.toContain("no other host is reachable");
  });
});
