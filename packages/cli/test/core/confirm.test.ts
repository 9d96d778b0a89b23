import { execFileSync } from "node:child_process";
import { beforeEach, describe, expect, it } from "vitest";
import { includesScript } from "../../src/core/script-detection.ts";
import { type FakeAgent, startFakeFleet } from "../support/fake-agent.ts";
import { run } from "../support/terminal-double.ts";

let agent: FakeAgent;
beforeEach(async () => {
  ({ agent } = await startFakeFleet());
});

const berth = (line: string, answers?: readonly string[]) =>
  run([...line.split(" "), "--socket", agent.socketPath], {
    environment: { USER: "ada" },
    ...(answers === undefined ? {} : { answers }),
  });

describe("a command that stops guests", () => {
  it.each([
    ["release web1", /^web1 will be shut down on h1 and restarted on the best other host\.\nGo on\?/],
    ["drain --anyway", /web1 +h1 .* boot .*\nh1, this host, will move all its guests away and accept none\./],
    ["confirm-dead h3 --i-have-fenced h3", /^h3 is fenced\. Other hosts may immediately start: web3\./],
    [
      "takeover web3 --from h3 --i-have-fenced h3",
      /^web3 of h3 starts on h1\. If h3 is still running, it runs on two hosts\./,
    ],
  ])("%s prints the consequences and does nothing unless the operator confirms", async (line, expected) => {
    const refused = await berth(line, ["n"]);
    expect(refused.exitCode).toBe(6);
    expect(refused.stderr).toMatch(expected);
    expect(refused.stderr).toContain("nothing was done");
    expect((await berth(line, [])).exitCode).toBe(6);
    expect(agent.operated).toEqual([]);
    expect((await berth(line, ["y"])).exitCode).toBe(0);
    expect(agent.operated.length).toBeGreaterThan(0);
  });

  it("does not prompt in a script or with --yes", async () => {
    expect((await berth("drain --anyway")).stderr).not.toContain("Go on?");
    expect(await berth("drain --anyway --yes", [])).toMatchObject({ exitCode: 0 });
    expect(agent.operated).toEqual([{ kind: "drain" }, { kind: "drain" }]);
  });
});

describe("script detection", () => {
  const isScript = (...lines: string[]) =>
    includesScript(lines.map((line) => (line.startsWith("npm ") ? [line] : line.split(" "))));

  it.each([
    [["bash maintenance.sh", "-bash"]],
    [["timeout 15 berth drain", "-bash"]],
    [["sudo berth drain", "/bin/sh ./maintenance", "-bash"]],
    [["/usr/bin/node maintenance.js", "-bash"]],
    [["python3.11 maintenance.py"]],
    [["sh -c berth", "npm exec berth", "make drain", "zsh"]],
  ])("detects a script from the ancestors %j", (ancestors) => {
    expect(isScript(...ancestors)).toBe(true);
  });

  it.each([
    [["-bash"]],
    [["sudo berth drain", "bash --norc -i", "bash wrapper.sh"]],
    [["node /usr/local/bin/berth drain", "sh -c berth", "npm exec berth", "zsh"]],
    [[]],
  ])("detects interactive use from the ancestors %j", (ancestors) => {
    expect(isScript(...ancestors)).toBe(false);
  });

  it("distinguishes scripts from interactive use on a real terminal", () => {
    const module = new URL("../../src/core/script-detection.ts", import.meta.url);
    const probe = `${process.execPath} -p 'require("${module.pathname}").isRunByScript()'`;
    const onTerminal = (line: string) =>
      execFileSync("script", ["-qec", line, "/dev/null"], { env: { SHELL: "/bin/sh", NO_COLOR: "1" } })
        .toString()
        .trim();
    expect(onTerminal(`exec ${probe}`)).toBe("false");
    expect(onTerminal(`exec timeout 15 ${probe}`)).toBe("true");
  });
});
