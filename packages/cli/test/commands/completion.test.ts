import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";
import { launcher } from "../../../../test/support/launcher.ts";
import { startFakeFleet } from "../support/fake-agent.ts";
import { run } from "../support/terminal-double.ts";

async function offered(line: string, socket: string): Promise<string> {
  const environment = { BERTH_SOCKET: socket };
  const { stdout, stderr } = await run(["completion", "bash", "--", ...line.split(" ")], { environment });
  return (stdout + stderr).replace(/(\t.*)?\n/g, " ").trim();
}

it.each([
  ["ch", "check"],
  ["mi", "migrate"],
  ["migrate web1 --w", "--wait"],
  ["drain --f", "--force"],
  ["drain --no-w", "--no-wait"],
  ["keys ex", "export"],
  ["config ", "show check set unset help"],
  ["get ho", "hosts holds"],
  ["cordon h", "h1 h2 h3"],
  ["fleet key ex", "export"],
  ["plan --de", "--detailed-exitcode --define"],
  ["check --de", "--define"],
  ["policy push --fi", "--first"],
  ["get guests -o j", "json"],
  ["get ne", "networks"],
  ["fleet role h2 ", "voter member observer"],
  ["converge -f ", ":file"],
  ["explain -o json we", "web1 web2 web3"],
  ["explain guest/b", "guest/batch1"],
  ["release web1 --to h", "h1 h2 h3"],
  ["get hosts h1 w", "w"],
  ["describe host/w", "host/w"],
])("completes `berth %s` with: %s", async (line, words) => {
  const { agent } = await startFakeFleet();
  expect(await offered(line, agent.socketPath)).toBe(words);
});

it("offers no names and prints no error if the agent is unreachable", async () => {
  const { directory: folder } = await startFakeFleet();
  expect(await offered("explain we", `${folder}/gone.sock`)).toBe("");
});

it("the bash script completes subcommands and file names", async () => {
  const { stdout: script } = await run(["completion", "bash"]);
  const berth = `berth() { "${launcher}" "$@"; }`;
  const ask = (words: string) => `COMP_WORDS=(berth ${words}); COMP_CWORD=2; _berth; echo "\${COMPREPLY[@]}"`;
  const lines = [script, berth, ask("policy ro"), ask("check /proc/upti")];
  expect(execFileSync("bash", ["-c", lines.join("\n")], { encoding: "utf8" })).toBe("rollback\n/proc/uptime\n");
});
