import { beforeEach, describe, expect, it } from "vitest";
import { type FakeAgent, startFakeFleet } from "../support/fake-agent.ts";
import { fleetSnapshot, witnessSnapshot } from "../support/fleet-fixture.ts";
import { type Run, run } from "../support/terminal-double.ts";

let agent: FakeAgent;
beforeEach(async () => {
  ({ agent } = await startFakeFleet());
});

function berth(line: string, environment: Readonly<Record<string, string>> = {}): Promise<Run> {
  return run([...line.split(" "), "--socket", agent.socketPath], { environment });
}

function allReachable(): void {
  const { peers } = fleetSnapshot();
  agent.setSnapshot(
    fleetSnapshot({ peers: peers.map((peer) => ({ ...peer, state: "up" as const, heardAgeMs: 100 })) }),
  );
}

/** Simulates loss of quorum: only the witness remains reachable. */
function majorityLost(votersOn: readonly string[] = ["h1", "h2", "h3"]): void {
  const { peers, claims } = fleetSnapshot();
  const voters = votersOn.map((host) => ({ voter: `disk-${host}`, host }));
  agent.setSnapshot(
    fleetSnapshot({
      peers: peers.map((peer) => ({
        ...peer,
        state: peer.member.hostId === "w" ? ("up" as const) : ("down" as const),
      })),
      claims: { ...claims, config: { ...claims.config, voters }, leaseRemainingMs: 0, votersHeard: 1 },
    }),
  );
}

it.each(["move", "migrate", "move --cancel", "release", "retry", "accept-data", "explain", "describe"])(
  "%s exits with 4 for an unknown guest, and suggests a known one",
  async (command) => {
    const { exitCode, stderr } = await berth(`${command} wbe1`, { USER: "ann" });
    expect([exitCode, stderr]).toEqual([4, expect.stringContaining("web1")]);
  },
);

it.each(["move web3", "move web3 --cancel", "drain h3 --dry-run"])("%s exits with 3 while h3 is down", async (line) => {
  const { exitCode, stderr } = await berth(line);
  expect([exitCode, stderr]).toEqual([3, expect.stringContaining("h3 cannot be reached from h1")]);
});

it("shows the agent's release next to the command's, or the reason why it is unknown", async () => {
  const items = async (socket: string) =>
    JSON.parse((await run(["version", "-o", "json", "--socket", socket])).stdout).items;
  expect(await items(agent.socketPath)).toMatchObject([{ name: "command" }, { release: fleetSnapshot().release }]);
  expect((await items(`${agent.socketPath}.gone`))[1]).toMatchObject({ release: null, reason: expect.any(String) });
});

it("lists holds like other resources", async () => {
  const orders = (["host/h2", "guest/web1"] as const).map((subject) => ({ subject, serial: 1, remainingMs: 60_000 }));
  agent.setSnapshot(fleetSnapshot({ claims: { ...fleetSnapshot().claims, holds: { orders, isSettled: true } } }));
  expect((await berth("get holds h2 -o name")).stdout).toBe("host/h2\n");
  expect(JSON.parse((await berth("get holds -o json")).stdout)).toMatchObject({ kind: "HoldList", items: [{}, {}] });
});

it("does not run a command that the agent has rejected", async () => {
  const result = await berth(`release web1 --yes --operator ${"a".repeat(300)}`);
  expect(result).toMatchObject({ stderr: expect.stringContaining("operator") });
  expect(result.exitCode).not.toBe(0);
  expect(agent.operated).toEqual([]);
});

it("lists the migrations of reachable hosts, and names the unreachable ones", async () => {
  expect(await berth("get moves")).toMatchObject({ exitCode: 0, stderr: expect.stringContaining("No moves") });
  agent.setMoveHandler((from) => ({ items: [{ guest: `of-${from}`, from, to: "h9", phase: "waiting" }] }));
  expect(await berth("get moves -o name")).toEqual({
    exitCode: 0,
    stdout: "guest/of-h1\nguest/of-h2\n",
    stderr: expect.stringContaining("h3"),
  });
});

describe("valid operator commands", () => {
  it.each<[string, object[]]>([
    ["drain", [{ kind: "drain" }]],
    ["drain h1", [{ kind: "drain" }]],
    ["drain --force --no-wait", [{ kind: "drain" }]],
    ["cordon --anyway", [{ kind: "cordon" }]],
    ["uncordon h1", [{ kind: "uncordon" }]],
    ["undrain", [{ kind: "undrain" }]],
    ["release web1", [{ kind: "release", guest: "web1" }]],
    ["release guest/web1 --to h2", [{ kind: "release", guest: "web1", to: "h2" }]],
    ["confirm-dead h3 --i-have-fenced h3 --operator ann", [{ kind: "confirm-dead", host: "h3", operator: "ann" }]],
    [
      "takeover web3 --from h3 --i-have-fenced h3 --operator ann",
      [
        { kind: "confirm-dead", host: "h3", operator: "ann" },
        { kind: "claim", guest: "web3" },
      ],
    ],
  ])("%s reaches the agent", async (line, commands) => {
    expect(await berth(line)).toMatchObject({ exitCode: 0, stdout: "" });
    expect(agent.operated).toEqual(commands);
  });

  it.each<[string, unknown[]]>([
    ["drain h2 --operator ann", ["h2", { kind: "drain" }, "ann"]],
    ["undrain h2 --operator ann", ["h2", { kind: "undrain" }, "ann"]],
    ["release web2 --operator ann", ["h2", { kind: "release", guest: "web2" }, "ann"]],
    ["release guest/web2 --to h1 --operator ann", ["h2", { kind: "release", guest: "web2", to: "h1" }, "ann"]],
  ])("%s is forwarded to the target host", async (line, remoteCommand) => {
    expect(await berth(line)).toMatchObject({ exitCode: 0, stdout: "" });
    expect(agent).toMatchObject({ operated: [], ordered: [remoteCommand] });
  });

  it("sends the login name as the operator, or the uid if there is none", async () => {
    await berth("drain h2", { USER: "root", SUDO_USER: "ann" });
    await berth("undrain h2");
    expect(agent.ordered.map(([, , operator]) => operator)).toEqual(["ann", `uid ${process.getuid?.()}`]);
  });

  it("drain --wait for another host waits until gossip shows that it owns no guest", async () => {
    const { claims, gossip } = fleetSnapshot();
    const { exitCode, stderr } = await run(["drain", "h2", "--wait", "--socket", agent.socketPath], {
      onOutput: (text) => {
        if (!text.includes("still owns")) return;
        const guests = claims.guests.filter(({ claim }) => claim?.owner !== "h2");
        const remaining = gossip.filter(({ what: { key, origin } }) => key === "host" || origin !== "h2");
        agent.setSnapshot(fleetSnapshot({ claims: { ...claims, guests }, gossip: remaining }));
      },
    });
    expect(exitCode).toBe(0);
    expect(stderr).toContain("h2 still owns 1 guest: web2\n");
    expect(stderr).toContain("h2 no longer owns any guest.\n");
  });

  it("confirm-dead defaults to the logged-in user as the operator", async () => {
    await berth("confirm-dead h3 --i-have-fenced h3", { USER: "ann" });
    expect(agent.operated).toEqual([{ kind: "confirm-dead", host: "h3", operator: "ann" }]);
  });

  it("takeover defaults to the user who ran sudo as the operator", async () => {
    await berth("takeover web3 --from h3 --i-have-fenced h3", { USER: "root", SUDO_USER: "ann" });
    expect(agent.operated[0]).toMatchObject({ operator: "ann" });
  });

  it.each(["--dead h2 --dead h3 --i-have-fenced h2 --i-have-fenced h3", "--dead h2,h3 --i-have-fenced h3,h2"])(
    "reset-quorum %s makes this host the only voter",
    async (dead) => {
      majorityLost();
      expect((await berth(`reset-quorum ${dead} --operator ann --reason fire --confirm shop`)).exitCode).toBe(0);
      expect(agent.operated).toEqual([
        {
          kind: "reset-quorum",
          voters: [{ voter: "disk-h1", host: "h1" }],
          deadHosts: ["h2", "h3"],
          operator: "ann",
          reason: "fire",
          age: { memberList: 4, wallClockMs: expect.any(Number) },
        },
      ]);
    },
  );

  it("reset-quorum works on a non-voter once all voters are declared dead", async () => {
    majorityLost(["h2", "h3"]);
    const dead = "--dead h2 --dead h3 --i-have-fenced h2 --i-have-fenced h3";
    expect((await berth(`reset-quorum ${dead} --operator ann --reason fire --confirm shop`)).exitCode).toBe(0);
    expect(agent.operated).toMatchObject([{ voters: [{ voter: "disk-h1", host: "h1" }], deadHosts: ["h2", "h3"] }]);
  });

  it("drain --wait reports the remaining guests until this host owns none", async () => {
    const { claims } = fleetSnapshot();
    const { exitCode, stderr } = await run(["drain", "--wait", "--socket", agent.socketPath], {
      onOutput: (text) => {
        if (text.includes("still owns")) agent.setSnapshot(fleetSnapshot({ claims: { ...claims, guests: [] } }));
      },
    });
    expect(exitCode).toBe(0);
    expect(stderr).toContain("h1 still owns 2 guests: db1, web1\n");
    expect(stderr).toContain("h1 no longer owns any guest.\n");
  });

  it("drain --wait times out and reports that the drain continues", async () => {
    const { exitCode, stderr } = await berth("drain --wait --timeout 0s");
    expect(exitCode).toBe(1);
    expect(stderr).toContain("not done within 0s: h1 still owns 2 guests: db1, web1; the drain continues");
  });
});

describe("commands refused for safety with exit code 6", () => {
  it.each<[string, () => void, RegExp]>([
    ["confirm-dead h2 --i-have-fenced h2 --operator ann", () => {}, /h2 is reachable: it is not dead/],
    ["confirm-dead h1 --i-have-fenced h1 --operator ann", () => {}, /h1 is this host/],
    ["takeover web3 --from h3 --i-have-fenced h3 --operator ann", allReachable, /h3 is reachable/],
    ["takeover web2 --from h3 --i-have-fenced h3 --operator ann", () => {}, /h2 owns web2, not h3/],
    [
      "confirm-dead h3 --i-have-fenced h3 --operator ann",
      () => majorityLost(),
      /no guest would move.*\n.*run on h1: berth reset-quorum --dead h2 /,
    ],
    ["takeover web3 --from h3 --i-have-fenced h3 --operator ann", () => majorityLost(["h2", "h3", "w"]), /run on w: /],
    [
      "takeover web3 --from h3 --i-have-fenced h3 --operator ann",
      () => agent.setSnapshot(fleetSnapshot({ hypervisorProblem: "gone" })),
      /h1 would not start web3/,
    ],
    ["release batch1", () => {}, /no host owns batch1/],
    [
      "release web1",
      () => agent.setSnapshot(fleetSnapshot({ policy: { ...fleetSnapshot().policy, promises: [] } })),
      /it would stay off: the policy of h1 does not promise web1/,
    ],
    ["release web1", () => majorityLost(), /no other host would take web1, so it would stay off: h2: /],
    ["release web1 --to h3", () => {}, /h3 would not take web1: it is unreachable \(h3 unreachable 42s\)/],
    ["release web1 --to w", () => {}, /w would not take web1/],
    [
      "reset-quorum --dead h3 --i-have-fenced h3 --operator ann --reason fire --confirm shop",
      () => {},
      /h1 has a quorum/,
    ],
    [
      "reset-quorum --dead h3 --i-have-fenced h3 --operator ann --reason fire --confirm shop",
      () => majorityLost(),
      /h2: unreachable and not named by --dead/,
    ],
    [
      "reset-quorum --dead h2 --dead h3 --i-have-fenced h2 --i-have-fenced h3 --operator ann --reason fire --confirm sop",
      () => majorityLost(),
      /"sop" is not the fleet's name/,
    ],
    [
      "reset-quorum --dead h2 --dead h3 --i-have-fenced h2 --i-have-fenced h3 --operator ann --reason fire",
      () => majorityLost(),
      /nothing was confirmed/,
    ],
  ])("%s", async (line, prepare, expected) => {
    prepare();
    const { exitCode, stdout, stderr } = await berth(line);
    expect({ stdout, operated: agent.operated }).toEqual({ stdout: "", operated: [] });
    expect(stderr).toMatch(expected);
    expect(exitCode).toBe(6);
  });

  it("a drain of another host that would strand a guest", async () => {
    const { peers, policy } = fleetSnapshot();
    const gone = peers.map((peer) => (peer.member.hostId === "w" ? { ...peer, state: "down" as const } : peer));
    const promises = policy.promises.map((one) => (one.name === "web2" ? { ...one, hostHolds: false } : one));
    const { gossip } = fleetSnapshot();
    const alone = gossip.map((entry) =>
      entry.what.body?.kind === "host" && entry.what.origin === "h1"
        ? { ...entry, what: { ...entry.what, body: { ...entry.what.body, matches: [] } } }
        : entry,
    );
    agent.setSnapshot(fleetSnapshot({ peers: gone, policy: { ...policy, promises }, gossip: alone }));
    expect(await berth("drain h2")).toMatchObject({ exitCode: 6, stderr: expect.stringContaining("draining h2") });
    expect(agent.ordered).toEqual([]);
  });

  it("a drain that would strand a guest, unless --anyway is given", async () => {
    const { peers } = fleetSnapshot();
    agent.setSnapshot(fleetSnapshot({ peers: peers.map((peer) => ({ ...peer, state: "down" as const })) }));
    expect(await berth("drain")).toMatchObject({
      exitCode: 6,
      stderr: expect.stringContaining("would take db1, web1"),
    });
    expect(agent.operated).toEqual([]);
    expect((await berth("drain --anyway")).exitCode).toBe(0);
  });
});

describe("commands that lack a required confirmation exit with 64", () => {
  it.each([
    "confirm-dead h3 --operator ann",
    "confirm-dead h3 --i-have-fenced h2 --operator ann",
    "confirm-dead h3 --i-have-fenced h3",
    "takeover web3 --from h3 --i-have-fenced h3",
    "takeover web3 --i-have-fenced h3 --operator ann",
    "reset-quorum --dead h2 --dead h3 --i-have-fenced h2 --operator ann --reason fire --confirm shop",
  ])("%s", async (line) => {
    expect((await berth(line)).exitCode).toBe(64);
    expect(agent.operated).toEqual([]);
  });
});

describe("a witness", () => {
  it("refuses a takeover and says where to run it", async () => {
    agent.setSnapshot(witnessSnapshot());
    const { exitCode, stderr } = await berth("takeover web3 --from h3 --i-have-fenced h3 --operator ann");
    expect(exitCode).toBe(1);
    expect(stderr).toContain("Run it on a host that can run web3");
    expect(agent.operated).toEqual([]);
  });
});

describe("reload", () => {
  it("reports the policy in force as JSON", async () => {
    const { exitCode, stdout } = await berth("reload -o json");
    expect(exitCode).toBe(0);
    expect(JSON.parse(stdout)).toMatchObject({
      kind: "Policy",
      asSeenBy: "h1",
      items: [{ generation: 2, bad: false }],
    });
  });

  it("prints the policy in force, and exits with 1 if the new policy has errors", async () => {
    expect(await berth("reload")).toMatchObject({
      exitCode: 0,
      stderr: "In force: 6 promises, digest 4f1cd2aa, generation 2.\n",
    });
    const { policy } = fleetSnapshot();
    const position = { file: "site.cf", line: 3, column: 5 };
    const diagnostics = [{ severity: "error" as const, code: "SYNTAX", message: "a semicolon is missing", position }];
    agent.setSnapshot(fleetSnapshot({ policy: { ...policy, bad: true, diagnostics } as typeof policy }));
    const { exitCode, stderr } = await berth("reload");
    expect(exitCode).toBe(1);
    expect(stderr).toContain("site.cf:3:5: error: a semicolon is missing [SYNTAX]\n");
    expect(stderr).toContain("the previous policy stays in force");
    expect((await berth("status")).stdout).toContain(
      "The newest policy has errors; the previous policy stays in force",
    );
  });
});

describe("a failed remote command", () => {
  type Outcome = Parameters<FakeAgent["setRemoteOutcome"]>[0];
  it.each<[Outcome, number, RegExp]>([
    [{ kind: "refused", reason: "it does not own web2" }, 1, /h2 refused: it does not own web2/],
    [{ kind: "unknown-host" }, 4, /the fleet of h1 has no member "h2"[\s\S]*the members are h1, h2, h3, w/],
    [{ kind: "not-entitled", who: "h1" }, 5, /h1 is an observer or no longer a member/],
    [
      { kind: "not-reached", heardAgeMs: 42_000, heardBy: ["h3"] },
      3,
      /h2 cannot be reached from h1: last seen 42 s ago; still reachable from h3[\s\S]*run it on h3/,
    ],
    [{ kind: "too-old" }, 1, /too old for this remote command[\s\S]*ssh h2 berth/],
    [{ kind: "not-recorded", reason: "ENOSPC" }, 1, /nothing was sent to h2: ENOSPC/],
    [{ kind: "unanswered", afterMs: 3_000 }, 3, /did not reply within 3 s: it may or may not have accepted/],
  ])("is reported with its reason and exit code: %j", async (outcome, exitCode, expected) => {
    agent.setRemoteOutcome(outcome);
    const result = await berth("release web2");
    expect(result.stderr).toMatch(expected);
    expect(result).toMatchObject({ exitCode, stdout: "" });
  });

  it("is not sent to an unknown host, and the closest name is suggested", async () => {
    expect(await berth("drain h9")).toMatchObject({ exitCode: 4, stderr: expect.stringContaining("Did you mean") });
    expect(agent.ordered).toEqual([]);
  });
});
