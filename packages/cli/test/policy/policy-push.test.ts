import { copyFileSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { PlacementSnapshot } from "@berth/claims";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { newestDocument, newestForAll, storedNumbers } from "@berth/host-policy/rollout/policy-history";
import { beforeEach, describe, expect, it } from "vitest";
import { type FakeAgent, startFakeFleet } from "../support/fake-agent.ts";
import { fleetSnapshot } from "../support/fleet-fixture.ts";
import { run } from "../support/terminal-double.ts";

let agent: FakeAgent;
let directory = "";

const placement: PlacementSnapshot = {
  hosts: Object.entries({ h1: ["any"], h2: ["any", "batch_host"], h3: ["any"] }).map(([host, matches]) => ({
    host,
    weight: 1,
    capacityKib: 1,
    freeKib: 1,
    closed: undefined,
    isHeld: false,
    matches: new Set(matches),
    prefers: new Set<string>(),
  })),
  guests: [{ guest: "batch1", placementKey: "batch_host", memoryKib: 1, wishes: {}, host: null }],
};

beforeEach(async () => {
  ({ agent, directory } = await startFakeFleet());
  agent.setSnapshot({ ...fleetSnapshot(), books: () => placement });
  const listen = ["/ip4/192.0.2.1/tcp/7946"];
  await makeFleet([
    { host: "h1", stateDir: join(directory, "h1"), listen },
    { host: "admin", stateDir: join(directory, "admin"), listen, role: "observer" },
  ]);
  write("config.yaml", `allow_execresult: true\npolicy: ${write("own.cf", policy())}\n`);
});

function write(name: string, text: string, mode = 0o600): string {
  const path = join(directory, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode });
  return path;
}

const promise = (name: string, state = "running", host = "any", more = 'environment_type => "test"') =>
  `"${name}" environment_state => "${state}", environment_host => "${host}", ${more};`;

/** Builds a policy for the fixture's running guests. `changes` replaces individual promises. */
function policy(changes: Readonly<Record<string, string>> = {}, before = ""): string {
  const promises = {
    ...Object.fromEntries(["web1", "web2", "web3", "db1"].map((name) => [name, promise(name)])),
    ...changes,
  };
  return `bundle agent main { ${before} guest_environments: any:: ${Object.values(promises).join("\nany:: ")} }\n`;
}

const berth = (line: string, answers?: readonly string[] | "unattended", host = "h1") =>
  run(
    [
      "policy",
      ...line.split(" "),
      "--socket",
      agent.socketPath,
      "--state-dir",
      join(directory, host),
      "--config",
      join(directory, "config.yaml"),
    ],
    {
      environment: { USER: "ada" },
      ...(answers === undefined ? {} : { answers }),
    },
  );
const signed = () => storedNumbers(join(directory, "h1"));

async function effectsOf(changes: Readonly<Record<string, string>>, options = ""): Promise<readonly string[]> {
  const { exitCode, stdout, stderr } = await berth(
    `push ${write("site.cf", policy(changes))} --dry-run -o json${options}`,
  );
  expect(exitCode, stderr).toBe(0);
  expect(signed()).toEqual([]);
  return JSON.parse(stdout).items.map(({ effect, name, host }: Record<string, string>) => `${effect} ${name} ${host}`);
}

describe("the preview of a push", () => {
  it.each([
    ["no change", {}, []],
    ["promising another host's guest as down", { web2: promise("web2", "down") }, ["stop web2 h2"]],
    ["a guest of an unreachable host", { web3: promise("web3", "delete") }, ["delete web3 h3"]],
    ["a suspended guest", { web1: promise("web1", "suspended") }, ["pause web1 h1"]],
    ["a promise guarded by another host's name", { web2: `h2:: ${promise("web2", "down")}` }, ["stop web2 h2"]],
    [
      "a promise guarded by another host's class",
      { web2: `batch_host:: ${promise("web2", "down")}` },
      ["stop web2 h2"],
    ],
    ["a class that the guest's host has", { web2: promise("web2", "running", "batch_host") }, []],
    ["a class that only another host has", { web1: promise("web1", "running", "batch_host") }, ["move web1 h1"]],
    ["another host's name", { web2: promise("web2", "running", "h3") }, ["move web2 h2"]],
    ["a mistyped class", { web2: promise("web2", "running", "j2") }, ["misplace web2 h2"]],
    ["a removed promise", { web2: "" }, ["unprotect web2 h2"]],
    ["a guest that no host reports", { gone: promise("gone", "delete") }, ["delete gone null"]],
    ["a network", { lan0: promise("lan0", "down", "any", 'environment_type => "test_net"') }, ["stop lan0 null"]],
  ])("predicts the effect of %s", async (_, changes, effects) => {
    expect(await effectsOf(changes)).toEqual(effects);
  });

  it.each([" --dry-run", ""])("warns of two guests with one MAC address, with the options '%s'", async (options) => {
    const nic = "<interface type='bridge'><source bridge='br0'/><mac address='52:54:00:00:00:07'/></interface>";
    const twin = (name: string) =>
      promise(name, "running", "any", `environment_type => "test", environment_resources => twin("${name}")`);
    const xml = `<domain type='test'><name>$(name)</name><memory>1024</memory><os><type>hvm</type></os><devices>${nic}</devices></domain>`;
    const body = `body environment_resources twin(name) { env_spec => "${xml}"; }`;
    const site = write("site.cf", policy({ one: twin("one"), two: twin("two") }) + body);
    const { exitCode, stderr } = await berth(`push ${site}${options}`, "unattended");
    expect(stderr).toContain("two and one are promised with the same MAC address, 52:54:00:00:00:07");
    expect(exitCode).toBe(0);
  });

  it("lists only the trial host's guests", async () => {
    const down = { web1: promise("web1", "down"), web2: promise("web2", "down") };
    expect(await effectsOf(down, " --first h1")).toEqual(["stop web1 h1"]);
  });

  it("is shown to the operator, and nothing is signed if they decline", async () => {
    const line = `push ${write("site.cf", policy({ web2: promise("web2", "down") }))}`;
    const refused = await berth(line, ["n"]);
    expect(refused).toMatchObject({ exitCode: 6 });
    expect(refused.stderr).toContain("stop guest web2 on h2: promised down\nGo on?");
    expect(signed()).toEqual([]);
    expect(await berth(line, ["y"])).toMatchObject({ exitCode: 0 });
    expect(signed()).toEqual([1]);
  });

  it("proceeds after the countdown when a job has a terminal, and so does a rollback", async () => {
    const down = policy({ web2: promise("web2", "down") });
    await berth(`push ${write("site.cf", down)}`);
    await berth(`push ${write("site.cf", policy())}`);
    for (const line of ["rollback", `push ${write("site.cf", `${down}\n`)}`]) {
      const { exitCode, stderr } = await berth(line, "unattended");
      expect(exitCode).toBe(0);
      expect(stderr).toContain("stop guest web2 on h2: promised down");
      expect(stderr).not.toContain("Go on?");
    }
    expect(signed()).toEqual([4, 3, 2, 1]);
  });

  it("does not prompt in a script, with --yes, or for a change without effects", async () => {
    const pushing = (name: string) => `push ${write("site.cf", policy({ [name]: promise(name, "down") }))}`;
    await berth(pushing("web1"));
    await berth(`${pushing("web2")} --yes`, []);
    await berth(`push ${write("site.cf", policy())}`, []);
    expect(signed()).toEqual([3, 2, 1]);
  });

  it("reports an unknown effect while the agent is down, and still allows the push", async () => {
    await agent.close();
    const { stderr } = await berth(`push ${write("site.cf", policy())}`, ["y"]);
    expect(stderr).toMatch(/effect on guests is unknown.*\nGo on\?/);
    expect(signed()).toEqual([1]);
  });
});

describe("a push is refused", () => {
  it("if the policy reads a file above its directory", async () => {
    const xml = write(
      "xml/web1.xml",
      "<domain type='test'><name>web1</name><memory>65536</memory><os><type>hvm</type></os></domain>",
    );
    const web1 = promise("web1", "running", "any", 'environment_type => "test", environment_resources => r');
    const body = 'body environment_resources r { env_spec => "$(this.promise_dirname)/../xml/web1.xml"; }';
    const { exitCode, stderr } = await berth(`push ${dirname(write("site/promises.cf", policy({ web1 }) + body))}`);
    expect([exitCode, signed()]).toEqual([1, []]);
    expect(stderr).toContain(`it reads ${xml}, which would not be sent`);
    expect(readdirSync(join(directory, "h1")).filter((name) => name.startsWith("policy-check"))).toEqual([]);
  });

  it("if a script that the policy runs would not be sent, unless the whole directory is pushed", async () => {
    write("site/fit.sh", "#!/bin/sh\nexit 0\n", 0o755);
    const classes = 'classes: "fit" expression => returnszero("$(this.promise_dirname)/fit.sh", "useshell");';
    const file = write("site/promises.cf", policy({ web1: promise("web1", "running", "fit") }, classes));
    expect((await berth(`push ${file}`)).stderr).toContain("the promise of guest web1 differs");
    expect(signed()).toEqual([]);
    expect(await berth(`push ${dirname(file)}`)).toMatchObject({ exitCode: 0 });
  });

  it("on an observer that has the fleet key", async () => {
    copyFileSync(join(directory, "h1", "fleet.key"), join(directory, "admin", "fleet.key"));
    const { exitCode, stderr } = await berth("push", undefined, "admin");
    expect([exitCode, storedNumbers(join(directory, "admin"))]).toEqual([5, []]);
    expect(stderr).toContain("admin is an observer");
  });
});

it("re-signs the fleet-wide policy when the fleet key is rotated during a trial", async () => {
  const stateDir = join(directory, "h1");
  await berth(`push ${write("site.cf", policy())}`);
  await berth(`push ${write("site.cf", `${policy()}# on trial\n`)} --first h1`);
  const oldKey = newestDocument(stateDir)?.fleetKey;
  await run(["keys", "rotate", "--state-dir", stateDir], { environment: { USER: "ada" } });
  const fleetKey = newestDocument(stateDir)?.fleetKey;
  expect(fleetKey).not.toBe(oldKey);
  expect(newestForAll(stateDir)).toMatchObject({ number: 1, fleetKey });
});

describe("a rollback", () => {
  it("warns and prompts only when it returns to a withdrawn policy", async () => {
    for (const version of [1, 2]) await berth(`push ${write("site.cf", `${policy()}# ${version}\n`)}`);
    const first = await berth("rollback", []);
    expect(first).toMatchObject({ exitCode: 0, stderr: expect.not.stringContaining("withdrawn") });
    const second = await berth("rollback", ["n"]);
    expect(second.stderr).toMatch(
      /^Rolling back to policy 2\.\nThat policy was withdrawn by ada at .*, with policy 3\./,
    );
    expect((await berth("rollback --dry-run")).stderr).toContain("withdrawn");
    expect([second.exitCode, signed()]).toEqual([6, [3, 2, 1]]);
    expect(await berth("rollback")).toMatchObject({ exitCode: 0, stderr: expect.stringContaining("withdrawn") });
  });
});
