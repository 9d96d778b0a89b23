import { spawnSync } from "node:child_process";
import { describe, expect, it } from "vitest";
import { Replay, type Stage } from "./replay.ts";
import { matchShown } from "./shown-output.ts";
import { readTranscript } from "./transcript.ts";

const shell: Stage = {
  run: (host, command) => {
    const { status, stdout } = spawnSync("sh", ["-c", `HOST=${host}\n${command}`], { encoding: "utf8" });
    return { status, output: stdout };
  },
};
const block = (...lines: readonly string[]) => ["```console", ...lines, "```", ""].join("\n");
const play = (page: string, stage = shell) =>
  new Replay("page.md", stage).play(readTranscript(page).flatMap(({ steps }) => steps));

describe("replay of a manual page", () => {
  it("passes a captured placeholder between hosts, and handles continuation lines and here-documents", async () => {
    const page = block("h1# echo key \\", "of-$HOST", "key <KEY>", "h2# cat <<END", "h3# <KEY> $HOST", "END");
    await expect(play(page.replace(/```\n$/, "... of-h1 h2\n```"))).resolves.toBeUndefined();
  });

  it("fails at the line whose output or exit code differs", async () => {
    await expect(play(block("h1# true", "h1# echo paused", "running"))).rejects.toThrow(/^page.md:3: .*paused/s);
    await expect(play(block("h1# exit 6 # exit code 6", "h1# exit 6"))).rejects.toThrow(/^page.md:3: /);
  });

  it('retries only commands that are marked "soon"', async () => {
    let count = 0;
    const counting = { run: () => ({ status: 0, output: String(++count) }) };
    await play(block("h1# count # soon", "2"), counting);
    await expect(play(block("h1# count", "4"), counting)).rejects.toThrow("printed\n3");
  });

  it('fails on a "meanwhile" event that has no handler', async () => {
    await expect(play("<!-- meanwhile: a fire -->")).rejects.toThrow('page.md:1: the test does not know "a fire"');
  });
});

it.each([
  [["web1  h2  3s"], "web1 h2   1m10s\n", true],
  [["web1  h2  3s"], "web1 h1 3s\n", false],
  [["web1 h2"], "web1 h2\nweb1 h1\n", false],
  [["...", "web1 ...", "..."], "NAME\ndb1 h1\nweb1 h2\n", true],
  [["web1 ... running"], "web1 h1 off\ndb1 h1 running\n", false],
  [["a long", "  sentence."], "a long sentence.\n", true],
])("%j matches the output %j: %s", (shown, output, fits) => {
  expect(matchShown(shown, output) !== undefined).toBe(fits);
});
