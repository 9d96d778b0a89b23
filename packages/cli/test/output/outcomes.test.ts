import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { Session } from "../../src/core/session.ts";
import { buildProgram } from "../../src/program.ts";
import type { FakeAgent } from "../support/fake-agent.ts";
import { useFleetFiles } from "../support/fleet-files.ts";
import { fleetSnapshot, witnessSnapshot } from "../support/fleet-fixture.ts";
import { type Run, run } from "../support/terminal-double.ts";

let directory = "";
let agent: FakeAgent;
useFleetFiles((fixture) => {
  ({ directory, agent } = fixture);
});

function berth(line: string, more: readonly string[] = []): Promise<Run> {
  return run([...line.split(" "), ...more, "--socket", agent.socketPath], { environment: { USER: "ada" } });
}

function onHost(line: string, host = "h1"): Promise<Run> {
  return berth(line, ["--state-dir", join(directory, host)]);
}

const envelope = { apiVersion: "berth/v1", kind: "ActList", asSeenBy: "h1", partial: false, unreachable: [] };

describe("-o json of an operator command", () => {
  it.each<[string, object]>([
    ["drain", { act: "drain", target: "host/h1", outcome: "asked", operator: null }],
    ["drain h2", { act: "drain", target: "host/h2", outcome: "asked", operator: "ada" }],
    ["drain w", { act: "drain", target: "host/w", outcome: "unchanged", operator: null }],
    ["undrain h2", { act: "undrain", target: "host/h2", outcome: "done", operator: "ada" }],
    ["undrain w", { act: "undrain", target: "host/w", outcome: "unchanged", operator: null }],
    [
      "release web1 --to h2",
      { act: "release", target: "guest/web1", outcome: "asked", from: "h1", to: "h2", operator: null },
    ],
    ["release web2", { act: "release", target: "guest/web2", outcome: "asked", from: "h2", to: null, operator: "ada" }],
    [
      "takeover web3 --from h3 --i-have-fenced h3",
      {
        act: "takeover",
        target: "guest/web3",
        outcome: "asked",
        from: "h3",
        to: "h1",
        operator: "ada",
        may_move_too: [],
      },
    ],
    [
      "confirm-dead h3 --i-have-fenced h3",
      { act: "confirm-dead", target: "host/h3", outcome: "asked", operator: "ada", guests: ["web3"] },
    ],
  ])("reports the outcome of %s", async (line, item) => {
    const { exitCode, stdout, stderr } = await berth(`${line} -o json`);
    expect(exitCode).toBe(0);
    expect(JSON.parse(stdout)).toEqual({ ...envelope, items: [item] });
    expect(stderr).not.toBe("");
  });

  it("reports the new voter after reset-quorum", async () => {
    const { peers, claims } = fleetSnapshot();
    const silent = peers.map((peer) => ({
      ...peer,
      state: peer.member.hostId === "w" ? ("up" as const) : ("down" as const),
    }));
    agent.setSnapshot(fleetSnapshot({ peers: silent, claims: { ...claims, leaseRemainingMs: 0, votersHeard: 1 } }));
    const dead = "--dead h2 --dead h3 --i-have-fenced h2 --i-have-fenced h3";
    const { stdout } = await berth(`reset-quorum ${dead} --reason fire --confirm shop -o json`);
    expect(JSON.parse(stdout).items).toEqual([
      {
        act: "reset-quorum",
        target: "fleet/shop",
        outcome: "asked",
        voters: ["h1"],
        dead: ["h2", "h3"],
        operator: "ada",
        reason: "fire",
      },
    ]);
  });

  it("reports done after --wait, with the guest's new host", async () => {
    const { claims, gossip } = fleetSnapshot();
    const drained = await run(["drain", "--wait", "-o", "json", "--socket", agent.socketPath], {
      onOutput: (text) => {
        if (text.includes("still owns")) agent.setSnapshot(fleetSnapshot({ claims: { ...claims, guests: [] } }));
      },
    });
    expect(JSON.parse(drained.stdout).items).toMatchObject([{ target: "host/h1", outcome: "done" }]);
    agent.setSnapshot(fleetSnapshot());
    const released = await run(["release", "web2", "--wait", "-o", "json", "--socket", agent.socketPath], {
      onOutput: (text) => {
        if (!text.includes("web2 is running on h2")) return;
        const moved = gossip.map((entry) => {
          const { origin, body } = entry.what;
          if (body?.kind === "host" && origin === "w")
            return { ...entry, what: { ...entry.what, body: { ...body, hypervisor: true } } };
          return body?.kind === "guest" && body.guest === "web2"
            ? { ...entry, what: { ...entry.what, origin: "w", body: { ...body, owner: "w", epoch: 9 } } }
            : entry;
        });
        agent.setSnapshot(fleetSnapshot({ gossip: moved }));
      },
    });
    expect(JSON.parse(released.stdout).items).toMatchObject([
      { target: "guest/web2", outcome: "done", from: "h2", to: "w" },
    ]);
  });

  it("prints nothing on stdout when the command fails", async () => {
    expect(await berth("release batch1 -o json")).toMatchObject({ exitCode: 6, stdout: "" });
    expect(await berth("drain h9 -o json")).toMatchObject({ exitCode: 4, stdout: "" });
    expect(await berth("drain --wait --timeout 0s -o json")).toMatchObject({ exitCode: 1, stdout: "" });
  });

  it("reports the witness as the responding host", async () => {
    agent.setSnapshot(witnessSnapshot());
    const { stdout } = await berth("drain -o json");
    expect(JSON.parse(stdout)).toMatchObject({ asSeenBy: "w", items: [{ target: "host/w", outcome: "unchanged" }] });
  });

  it.each<[string, object]>([
    ["fleet remove h4", { act: "fleet remove", target: "host/h4", outcome: "done", reason: null }],
    ["fleet role h3 member", { act: "fleet role", target: "host/h3", outcome: "done", role: "member" }],
    ["fleet role h3 voter", { act: "fleet role", target: "host/h3", outcome: "unchanged", role: "voter" }],
    [
      "fleet voters --set h1,h2,h3",
      { act: "fleet voters", target: "fleet/shop", outcome: "asked", voters: ["h1", "h2", "h3"] },
    ],
    ["fleet voters --auto", { act: "fleet voters", target: "fleet/shop", outcome: "unchanged", voters: null }],
    [
      "fleet address /ip4/192.0.2.8/tcp/7000",
      { act: "fleet address", target: "host/h1", outcome: "done", addresses: ["/ip4/192.0.2.8/tcp/7000"] },
    ],
    ["keys revoke h2 --reason stolen", { act: "keys revoke", target: "host/h2", outcome: "done", reason: "stolen" }],
  ])("reports the outcome of %s", async (line, item) => {
    const { exitCode, stdout } = await onHost(`${line} -o json`);
    expect(exitCode).toBe(0);
    expect(JSON.parse(stdout)).toEqual({ ...envelope, items: [item] });
  });

  it("reports the new key's fingerprint after a rotation, and where fleet leave moved the files", async () => {
    const rotated = JSON.parse((await onHost("keys rotate -o json")).stdout).items;
    expect(rotated).toEqual([
      ...[
        { act: "keys rotate", target: "fleet/shop", outcome: "done", fingerprint: expect.stringMatching(/^sha256:/) },
      ],
    ]);
    const [left] = JSON.parse((await onHost("fleet leave --force --reason moved -o json", "h3")).stdout).items;
    expect(left).toEqual({
      act: "fleet leave",
      target: "fleet/shop",
      outcome: "done",
      host: "h3",
      kept_in: expect.any(String),
    });
    expect(existsSync(left.kept_in)).toBe(true);
  });
});

describe("tokens", () => {
  it("appear only inside the structured output when -o is given", async () => {
    const { stdout } = await onHost("token create --role member --for h4 -o json");
    const [item] = JSON.parse(stdout).items;
    expect(item).toEqual({
      act: "token create",
      target: item.id,
      outcome: "done",
      id: expect.any(String),
      role: "member",
      for: "h4",
      token: expect.stringMatching(/^berth1-/),
      expires: "1970-01-02T00:00:00.000Z",
    });
    expect((await onHost("token list -o name")).stdout).toBe(`${item.id}\n`);
    const revoked = await onHost(`token revoke ${item.id} -o yaml`);
    expect(parse(revoked.stdout).items).toEqual([{ act: "token revoke", target: item.id, outcome: "done" }]);
    const again = await onHost(`token revoke ${item.id} -o json`);
    expect(JSON.parse(again.stdout).items).toMatchObject([{ target: item.id, outcome: "unchanged" }]);
  });

  it("are listed individually by revoke --all", async () => {
    const { stdout: first } = await onHost("token create -o name");
    const { stdout: second } = await onHost("token create -o name");
    expect((await onHost("token revoke --all -o name")).stdout.split("\n").sort()).toEqual(
      ["", first.trim(), second.trim()].sort(),
    );
    expect(JSON.parse((await onHost("token revoke --all -o json")).stdout).items).toEqual([]);
  });

  it("are included in the output of fleet init", async () => {
    const at = ["--state-dir", join(directory, "new"), "--listen", "/ip4/192.0.2.9/tcp/7946"];
    const { stdout } = await run([
      "fleet",
      "init",
      "--fleet",
      "blue",
      "--host",
      "n1",
      "--tokens",
      "2",
      "-o",
      "json",
      ...at,
    ]);
    const { asSeenBy, items } = JSON.parse(stdout);
    expect(asSeenBy).toBe("n1");
    expect(items).toMatchObject([
      {
        act: "fleet init",
        target: "fleet/blue",
        outcome: "done",
        host: "n1",
        state_dir: join(directory, "new"),
        agent: "absent",
      },
    ]);
    expect(items[0].tokens.map(({ token }: { token: string }) => token)).toEqual([
      expect.stringMatching(/^berth1-/),
      expect.stringMatching(/^berth1-/),
    ]);
  });
});

/** Commands without structured output: daemons, hooks, consoles, shell and editor support, and simulations. */
const without =
  /^berth (demo|agent|dead-man|witness|hook|host-shutdown|mark-replica|console|completion|man-page|language-server|sim .*)$/;

describe("every command", () => {
  it("accepts the same five -o formats, except daemons, simulations and commands for shells and editors", async () => {
    const terminal = { stdout: { columns: 100 }, stderr: {}, environment: {} } as unknown as Session["terminal"];
    const session = new Session({
      terminal,
      run: () => Promise.resolve(0),
      wholeProgram: () => Promise.reject(new TypeError("not asked for here")),
    });
    const program = await buildProgram(session, () => true);
    const found = leaves(program, "").map(({ name, command }) => {
      const output = command.options.find(({ long }) => long === "--output");
      return { name, formats: output?.argChoices?.join() ?? "none" };
    });
    const all = "table,wide,json,yaml,name";
    const rest = found.filter(({ name }) => !without.test(name));
    expect(rest.length).toBeGreaterThan(25);
    expect(rest.filter(({ formats }) => formats !== all)).toEqual([]);
  });
});

function leaves(command: Command, above: string): { name: string; command: Command }[] {
  const name = `${above}${command.name()}`;
  if (command.commands.length === 0) return [{ name, command }];
  return command.commands.flatMap((inner) => leaves(inner as Command, `${name} `));
}
