/** What stops guests says so first, and asks a person; a script goes on as it is typed. */
import { beforeEach, describe, expect, it } from "vitest";
import { isInterpreter } from "../src/asked-by-script.ts";
import { type ShownAgent, showFleet } from "./support/shown-agent.ts";
import { run } from "./terminal-double.ts";

let agent: ShownAgent;
beforeEach(async () => {
  ({ agent } = await showFleet());
});

const berth = (line: string, answers?: readonly string[]) =>
  run([...line.split(" "), "--socket", agent.socketPath], {
    environment: { USER: "ada" },
    ...(answers === undefined ? {} : { answers }),
  });

describe("a command that stops guests", () => {
  it.each([
    ["release web1", /^web1 is shut down on h1, and boots anew on the best other host\.\nGo on\?/],
    ["drain --anyway", /web1 +h1 .* boot .*\nh1, this host, gives up every guest and takes none\./],
    ["confirm-dead h3 --i-have-fenced h3", /^h3 is fenced\. Other hosts may start at once: web3\./],
    ["takeover web3 --from h3 --i-have-fenced h3", /^web3 of h3 starts on h1\. If h3 still runs, it runs twice\./],
  ])("%s says what follows, and does nothing unless a person says yes", async (line, told) => {
    const refused = await berth(line, ["n"]);
    expect(refused.exitCode).toBe(6);
    expect(refused.stderr).toMatch(told);
    expect(refused.stderr).toContain("nothing was done");
    expect((await berth(line, [])).exitCode).toBe(6);
    expect(agent.operated).toEqual([]);
    expect((await berth(line, ["y"])).exitCode).toBe(0);
    expect(agent.operated.length).toBeGreaterThan(0);
  });

  it("asks nothing of a script, nor with --yes", async () => {
    expect((await berth("drain --anyway")).stderr).not.toContain("Go on?");
    expect(await berth("drain --anyway --yes", [])).toMatchObject({ exitCode: 0 });
    expect(agent.operated).toEqual([{ kind: "drain" }, { kind: "drain" }]);
  });
});

describe("who types", () => {
  it("is a script where an interpreter leads the command's process group", () => {
    expect(
      ["/usr/bin/dash", "/usr/bin/bash", "/usr/bin/python3.11", "/usr/bin/make"].filter(isInterpreter),
    ).toHaveLength(4);
    expect(["/usr/bin/node", "/usr/bin/sudo", "/usr/bin/ssh"].filter(isInterpreter)).toEqual([]);
  });
});
