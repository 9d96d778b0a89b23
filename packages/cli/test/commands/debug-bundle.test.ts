import { spawnSync } from "node:child_process";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import type { FakeAgent } from "../support/fake-agent.ts";
import { useFleetFiles } from "../support/fleet-files.ts";
import { run } from "../support/terminal-double.ts";

let directory = "";
let agent: FakeAgent;
useFleetFiles((fixture) => {
  ({ directory, agent } = fixture);
});

describe("berth debug bundle", () => {
  it("includes status, checks, events and the file listing, but no keys or tokens", async () => {
    const at = ["--state-dir", join(directory, "h1"), "--socket", agent.socketPath];
    const { stdout: token } = await run(["token", "create", ...at], { environment: { USER: "ada" } });
    const life = { level: "info", text: `berth fleet join ${token.trim()}` };
    writeFileSync(join(directory, "h1", "events.jsonl"), `${JSON.stringify(life)}\n`);
    const file = join(directory, "bundle.tar.gz");
    expect(await run(["debug", "bundle", file, ...at])).toMatchObject({ exitCode: 0 });
    expect(statSync(file).mode & 0o777).toBe(0o600);
    const { stdout: text } = spawnSync("tar", ["-xzOf", file], { encoding: "utf8", maxBuffer: 1 << 28 });
    const names = spawnSync("tar", ["-tzf", file], { encoding: "utf8" }).stdout;
    for (const name of ["about.json", "doctor.json", "status.json", "events.jsonl", "state-files.txt"]) {
      expect(names).toContain(name);
    }
    expect(text).toContain("berth fleet join berth1-***");
    for (const name of ["host.key", "fleet.key"]) {
      const secret = readFileSync(join(directory, "h1", name), "utf8").split(" ")[1] ?? "none";
      expect(text).not.toContain(secret);
      expect(text).toContain(name);
    }
  }, 90_000);
});
