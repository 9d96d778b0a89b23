/** Tests `berth fleet`, `token` and `keys` on real fleet files, with a fake agent that serves a fixed snapshot. */
import { chmodSync, copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { openRecordStore } from "@berth/fleet/store/open-record-store";
import { describe, expect, it } from "vitest";
import type { FakeAgent } from "../support/fake-agent.ts";
import { useFleetFiles } from "../support/fleet-files.ts";
import { type Run, run } from "../support/terminal-double.ts";

let directory = "";
let agent: FakeAgent;
useFleetFiles((fixture) => {
  ({ directory, agent } = fixture);
});

const environment = { USER: "ada" };

function berth(line: string, host = "h1", rest: readonly string[] = []): Promise<Run> {
  const argv = [...line.split(" "), ...rest, "--state-dir", join(directory, host), "--socket", agent.socketPath];
  return run(argv, { environment });
}

const namesOn = (host: string) => openFleetHome(join(directory, host)).members.members.map(({ hostId }) => hostId);

describe("berth fleet members", () => {
  it("lists the members with their roles", async () => {
    const { exitCode, stdout } = await berth("fleet members -o json");
    const { items, fleet, configuration } = JSON.parse(stdout);
    expect({ exitCode, fleet, configuration }).toEqual({ exitCode: 0, fleet: "shop", configuration: 1 });
    expect(items.map(({ name, role, runs_guests }: Record<string, unknown>) => [name, role, runs_guests])).toEqual([
      ["h1", "voter", true],
      ["h2", "voter", true],
      ["w", "voter", false],
      ["h3", "voter", true],
      ["h4", "voter", true],
    ]);
    const { stdout: names } = await berth("fleet members -o name");
    expect(names.split("\n")[3]).toBe("host/h3");
  });

  it("falls back to the store and warns if the agent is unreachable", async () => {
    const { stdout, stderr } = await run(
      ["fleet", "members", "--state-dir", join(directory, "h1"), "--socket", join(directory, "none.sock")],
      { environment },
    );
    expect(stdout).toMatch(/^h1 +voter +yes/m);
    expect(stdout).toMatch(/^h4 +voter +no/m);
    expect(stderr).toContain("No agent is running here");
  });
});

describe("berth fleet remove", () => {
  it.each([
    ["h2", /it owns guest web2 and it is one of the voters/],
    ["h3", /it owns guest web3/],
    ["w", /it is one of the voters/],
    ["h1", /is this host, which signs/],
  ])("refuses to remove %s with exit code 6, a reason and a remedy", async (host, why) => {
    const { exitCode, stderr } = await berth(`fleet remove ${host}`);
    expect(exitCode).toBe(6);
    expect(stderr).toMatch(why);
    expect(stderr.split("\n")[1]).toMatch(/^ {2}\S/);
    expect(namesOn("h1")).toContain(host);
  });

  it("removes a host that neither votes nor owns a guest", async () => {
    expect((await berth("fleet remove h4")).exitCode).toBe(0);
    expect(namesOn("h1")).toEqual(["h1", "h2", "w", "h3"]);
    expect((await berth("audit -o json")).stdout).toMatch(/"operator": "ada",\s+"act": "remove h4"/);
  });

  it("is also available as `berth forget`, with the same checks", async () => {
    expect(await berth("forget h3")).toMatchObject({ exitCode: 6, stderr: expect.stringContaining("owns guest web3") });
    expect(await berth("forget h4")).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining("its guests pause"),
    });
    expect(namesOn("h1")).toEqual(["h1", "h2", "w", "h3"]);
  });

  it("removes a host with --force, and audits the operator and the reason", async () => {
    const { exitCode, stderr } = await berth("fleet remove h2 --force");
    expect(exitCode).toBe(64);
    expect(stderr).toContain("--force requires --reason TEXT");
    expect((await berth("fleet remove h2 --force --reason burnt")).exitCode).toBe(0);
    expect(namesOn("h1")).not.toContain("h2");
    const line = JSON.parse(readFileSync(join(directory, "h1", "fleet-audit.jsonl"), "utf8"));
    expect(line).toEqual({ at: "1970-01-01T00:00:00.000Z", operator: "ada", act: "remove h2", reason: "burnt" });
  });

  it("requires a running agent unless --force is given", async () => {
    const at = ["--state-dir", join(directory, "h1"), "--socket", join(directory, "none.sock")];
    expect((await run(["fleet", "remove", "h4", ...at], { environment })).exitCode).toBe(3);
    const forced = ["fleet", "remove", "h4", "--force", "--reason", "gone", ...at];
    expect((await run(forced, { environment })).exitCode).toBe(0);
  });

  it("requires the fleet key", async () => {
    const { exitCode, stderr } = await berth("fleet remove h4", "h2");
    expect(exitCode).toBe(5);
    expect(stderr).toContain("does not have the fleet key");
  });

  it("exits with 4 and a suggestion for an unknown host", async () => {
    expect(await berth("fleet remove h5")).toMatchObject({
      exitCode: 4,
      stderr: expect.stringMatching(/Did you mean h/),
    });
  });
});

describe("berth fleet address", () => {
  it("saves the advertised address and rejects an invalid one", async () => {
    expect((await berth("fleet address /ip4/192.0.2.8/tcp/7000", "h2")).exitCode).toBe(0);
    expect(openFleetHome(join(directory, "h2"))).toMatchObject({
      advertise: ["/ip4/192.0.2.8/tcp/7000"],
      join: { advertise: ["/ip4/192.0.2.8/tcp/7001"] },
    });
    expect(await berth("fleet address 192.0.2.8", "h2")).toMatchObject({
      exitCode: 1,
      stderr: expect.stringMatching(/not an address/),
    });
  });
});

describe("berth fleet role and voters", () => {
  it("change a host's role idempotently", async () => {
    expect((await berth("fleet role h3 member")).stderr).toBe("h3 is now member.\n");
    expect((await berth("fleet role h3 member")).stderr).toBe("h3 is already member.\n");
    expect(openFleetHome(join(directory, "h1")).members).toMatchObject({ number: 2 });
  });

  it("refuse to make a host an observer while it votes or owns guests", async () => {
    expect((await berth("fleet role h2 observer")).exitCode).toBe(6);
    expect((await berth("fleet role h4 observer")).exitCode).toBe(0);
  });

  it("choose voters by name, and refuse an even number", async () => {
    expect((await berth("fleet voters --set h1,h2")).exitCode).toBe(6);
    expect((await berth("fleet voters --set h1,h2,h3")).exitCode).toBe(0);
    expect(openFleetHome(join(directory, "h1")).members.voters).toEqual(["h1", "h2", "h3"]);
    const { stdout } = await berth("fleet voters -o json");
    const shall = JSON.parse(stdout).items.map(({ name, shall_vote }: Record<string, string>) => [name, shall_vote]);
    expect(shall).toEqual([
      ["h1", "yes"],
      ["h2", "yes"],
      ["w", "no"],
      ["h3", "yes"],
      ["h4", "no"],
    ]);
    expect((await berth("fleet voters --auto")).exitCode).toBe(0);
    expect(openFleetHome(join(directory, "h1")).members.voters).toBeUndefined();
  });
});

describe("berth token", () => {
  it("prints a new token once, lists tokens without their secrets, and revokes them", async () => {
    const { stdout: token, stderr } = await berth("token create --ttl 2h --role member");
    expect(token).toMatch(/^berth1-\S+\n$/);
    expect(stderr).toMatch(/valid for 2h. Not shown again/);
    const { stdout } = await berth("token list -o json");
    const [item] = JSON.parse(stdout).items;
    expect(item).toMatchObject({ state: "open", role: "member", for: null, expires: "1970-01-01T02:00:00.000Z" });
    expect(stdout).not.toContain(token.trim());
    expect((await berth(`token revoke ${item.id}`)).stderr).toBe("1 token was revoked.\n");
    expect((await berth("token list")).stdout).toMatch(/revoked/);
  });

  it.each([
    ["token create --ttl soon", "h1", 64],
    ["token create", "h2", 5],
    ["token revoke", "h1", 64],
    ["token revoke nothing", "h1", 4],
  ])("%s on %s exits with %i", async (line, host, exitCode) => {
    expect((await berth(line, host)).exitCode).toBe(exitCode);
  });
});

describe("berth keys", () => {
  it("show prints fingerprints and whether the private key is here, but no secret", async () => {
    const { stdout } = await berth("keys show");
    expect(stdout).toMatch(/^host h1 +yes +12D3Koo/m);
    expect(stdout).toMatch(/^fleet shop +yes +sha256:[0-9a-f]{64}$/m);
    expect((await berth("keys show", "h2")).stdout).toMatch(/^fleet shop +public part/m);
    const secret = readFileSync(join(directory, "h1", "fleet.key"), "utf8").split(" ")[1] ?? "";
    expect(stdout).not.toContain(secret);
  });

  it("rotate replaces the fleet key and revokes open tokens", async () => {
    await berth("token create");
    const before = openFleetHome(join(directory, "h1")).members.fleetKey;
    expect((await berth("keys rotate")).exitCode).toBe(0);
    const { members } = openFleetHome(join(directory, "h1"));
    expect(members.rotations).toMatchObject([{ from: before, to: members.fleetKey }]);
    expect((await berth("token list")).stdout).toMatch(/revoked/);
    expect((await berth("token create")).exitCode).toBe(0);
    expect(readdirSync(join(directory, "h1")).filter((name) => name.includes("key.next"))).toEqual([]);
  });

  it("revoke requires a reason and removes a host even if it owns guests", async () => {
    expect((await berth("keys revoke h2")).exitCode).toBe(64);
    expect((await berth("keys revoke h2 --reason stolen")).exitCode).toBe(0);
    expect(namesOn("h1")).not.toContain("h2");
    expect(readFileSync(join(directory, "h1", "fleet-audit.jsonl"), "utf8")).toContain('"reason":"stolen"');
  });
});

describe("berth fleet init, join and leave", () => {
  it("init creates a fleet and prints only its tokens on stdout", async () => {
    const at = ["--state-dir", join(directory, "new"), "--listen", "/ip4/192.0.2.9/tcp/7946"];
    const { exitCode, stdout, stderr } = await run([
      "fleet",
      "init",
      "--host",
      "n1",
      "--tokens",
      "2",
      "--network-key",
      ...at,
    ]);
    expect(exitCode).toBe(0);
    expect(stdout).toMatch(/^(berth1-\S+\n){2}$/);
    expect(stderr).toMatch(/n1 has its key and is its first voter/);
    expect(existsSync(join(directory, "new", "network.key"))).toBe(true);
    expect((await run(["fleet", "init", ...at])).stderr).toMatch(/already a member of fleet berth-[0-9a-f]{8}, as n1/);
  });

  it.each([
    ["lan", "2 s without a network, and begins a failover after 5.1 s", "standard, these are 6 s and 18.2 s"],
    ["standard", "6 s without a network, and begins a failover after 18.2 s", "lan-guarded, these are 2 s and 7.1 s"],
  ])("init states the timing of the profile %s and its alternatives", async (profile, own, other) => {
    const at = ["--state-dir", join(directory, "new"), "--listen", "/ip4/192.0.2.9/tcp/7946"];
    const { stdout, stderr } = await run(["fleet", "init", "--profile", profile, ...at]);
    expect(stderr).toContain(`Profile ${profile} rides out ${own}.\nWith profile ${other}. With a second network`);
    expect(stdout).toBe("");
  });

  it.each([
    ["fleet join berth1-nonsense", /truncated or corrupted/],
    ["fleet join hello", /not a join token/],
    ["fleet init --host h9", /already a member of fleet shop, as h1/],
  ])("%s fails with a clear message", async (line, why) => {
    expect(await berth(line)).toMatchObject({ exitCode: 1, stderr: expect.stringMatching(why) });
  });

  it("leave is refused for a listed member, and moves the fleet's files aside with --force", async () => {
    expect(await berth("fleet leave", "h3")).toMatchObject({
      exitCode: 6,
      stderr: expect.stringMatching(/still on the member list/),
    });
    expect((await berth("fleet leave --force --reason moved", "h3")).exitCode).toBe(0);
    expect(() => openFleetHome(join(directory, "h3"))).toThrow(expect.objectContaining({ code: "FLEET_ABSENT" }));
    const [left] = readdirSync(join(directory, "h3")).filter((name) => name.startsWith("left-shop-"));
    expect(readdirSync(join(directory, "h3", left ?? "")).sort()).toEqual(["fleet.json", "members.json", "store"]);
  });

  it("leave suggests --force instead of a drain on a host that was already removed", async () => {
    await berth("fleet remove h3 --force --reason fire");
    copyFileSync(join(directory, "h1", "members.json"), join(directory, "h3", "members.json"));
    const store = await openRecordStore(join(directory, "h3", "store"), { waitMs: 0 });
    await store.put([{ kind: "owned", guest: "web3", value: { inc: 1, epoch: 1, runId: "h3/1/1", by: "quorum" } }]);
    await store.close();
    expect(await berth("fleet leave", "h3")).toMatchObject({
      exitCode: 6,
      stderr: expect.stringMatching(/h3 owned web3 when it was removed.*\n.*--force/),
    });
  });

  it("suggest running as root if the state directory is inaccessible", async () => {
    const token = (await berth("token create")).stdout.trim();
    const lines = ["fleet members", "fleet init", `fleet join ${token}`];
    // Loads the commands' modules, which the other user may be unable to read.
    for (const line of lines) await berth(line);
    mkdirSync(join(directory, "closed"), 0);
    const isRoot = process.geteuid?.() === 0;
    if (isRoot) process.seteuid?.(65534);
    try {
      for (const line of lines)
        expect(await berth(line, "closed")).toMatchObject({
          exitCode: 1,
          stderr: expect.stringMatching(/permission denied.*\n {2}Run it as root/),
        });
    } finally {
      if (isRoot) process.seteuid?.(0);
      chmodSync(join(directory, "closed"), 0o700);
    }
  });
});
