/** `berth fleet key`: the fleet survives the loss of its first host's disk. */
import { chmodSync, copyFileSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { fleetKeyWarning, readKeyCopies } from "@berth/fleet/membership/key-copies";
import { describe, expect, it } from "vitest";
import type { FakeAgent } from "../support/fake-agent.ts";
import { useFleetFiles } from "../support/fleet-files.ts";
import { type Run, type RunInit, run } from "../support/terminal-double.ts";

let directory = "";
let agent: FakeAgent;
useFleetFiles((fixture) => {
  ({ directory, agent } = fixture);
});

function berth(line: string, host = "h1", init: RunInit = {}): Promise<Run> {
  const argv = [...line.split(" "), "--state-dir", join(directory, host), "--socket", agent.socketPath];
  return run(argv, { environment: { USER: "ada" }, ...init });
}

function keyWarning(host: string): string | undefined {
  const stateDir = join(directory, host);
  return fleetKeyWarning({ ...openFleetHome(stateDir), isHere: true, copies: readKeyCopies(stateDir) });
}

describe("berth fleet key", () => {
  it("lets another host manage the membership after the first host is lost", async () => {
    const copy = join(directory, "copy");
    expect((await berth(`fleet key export ${copy}`)).exitCode).toBe(0);
    expect(statSync(copy).mode & 0o777).toBe(0o600);
    rmSync(join(directory, "h1"), { recursive: true });
    expect((await berth("fleet role h3 member", "h2")).exitCode).toBe(5);
    expect(await berth(`fleet key import ${copy}`, "h2")).toMatchObject({
      exitCode: 0,
      stderr: "h2 can now sign for fleet shop.\n",
    });
    expect((await berth("fleet remove h1 --force --reason lost", "h2")).exitCode).toBe(0);
    expect(openFleetHome(join(directory, "h2")).members.members.map(({ hostId }) => hostId)).not.toContain("h1");
  });

  it("is also available under `berth keys`", async () => {
    expect((await berth(`keys export ${join(directory, "copy")}`)).exitCode).toBe(0);
    expect((await berth(`keys import ${join(directory, "copy")}`, "h2")).exitCode).toBe(0);
    expect((await berth("fleet remove h1 --force --reason lost", "h2")).exitCode).toBe(0);
  });

  it("imports a plain copy of fleet.key", async () => {
    copyFileSync(join(directory, "h1", "fleet.key"), join(directory, "plain"));
    expect((await berth(`fleet key import ${join(directory, "plain")}`, "h2")).exitCode).toBe(0);
  });

  it("encrypts the copy with a passphrase that is entered twice, and requires it for import", async () => {
    const copy = join(directory, "sealed");
    const export_ = `fleet key export ${copy} --passphrase`;
    expect(await berth(export_, "h1", { answers: ["one", "other"] })).toMatchObject({
      exitCode: 64,
      stderr: expect.stringContaining("differ"),
    });
    const made = await berth(export_, "h1", { answers: ["correct horse", "correct horse"] });
    expect(made.exitCode).toBe(0);
    const secret = readFileSync(join(directory, "h1", "fleet.key"), "utf8").split(" ")[1] ?? "";
    expect(readFileSync(copy, "utf8")).not.toContain(secret);
    expect(await berth(`fleet key import ${copy}`, "h2", { answers: ["wrong"] })).toMatchObject({ exitCode: 5 });
    expect(await berth(`fleet key import ${copy}`, "h2")).toMatchObject({
      exitCode: 64,
      stderr: expect.stringContaining("--passphrase-file FILE"),
    });
    writeFileSync(join(directory, "word"), "correct horse\n");
    const opened = await berth(`fleet key import ${copy} --passphrase-file ${join(directory, "word")}`, "h2");
    expect(opened.exitCode).toBe(0);
    expect((await berth("fleet role h3 member", "h2")).exitCode).toBe(0);
  });

  it("never overwrites a file, and rejects copies that are readable by others, obsolete or invalid", async () => {
    const copy = join(directory, "copy");
    await berth(`fleet key export ${copy}`);
    expect(await berth(`fleet key export ${copy}`)).toMatchObject({ exitCode: 1 });
    chmodSync(copy, 0o644);
    expect((await berth(`fleet key import ${copy}`, "h2")).stderr).toMatch(
      /is readable by other users.*\n.*chmod 0600/,
    );
    chmodSync(copy, 0o600);
    await berth("keys rotate");
    expect((await berth(`fleet key import ${copy}`)).stderr).toContain("is obsolete");
    writeFileSync(copy, "{}", { mode: 0o600 });
    expect(await berth(`fleet key import ${copy}`)).toMatchObject({ exitCode: 1 });
    expect(await berth(`fleet key import ${join(directory, "none")}`)).toMatchObject({ exitCode: 4 });
    expect(await berth(`fleet key export ${join(directory, "other")}`, "h2")).toMatchObject({ exitCode: 5 });
  });
});

describe("the warning about the fleet key", () => {
  it("persists until the current key is exported, and returns after a rotation", async () => {
    rmSync(join(directory, "h1", "fleet-key-copies.json"));
    expect(keyWarning("h1")).toContain("`berth fleet key export FILE`");
    await berth(`fleet key export ${join(directory, "copy")}`);
    expect(keyWarning("h1")).toBeUndefined();
    await berth("keys rotate");
    expect(keyWarning("h1")).toContain("on this disk only");
  });
});
