/** A host that lost its disk regains its identity from a backup, but none of its outdated protocol state. */
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { loadFleetKey } from "@berth/fleet/membership/fleet-key";
import { openRecordStore } from "@berth/fleet/store/open-record-store";
import { loadHostKey } from "@berth/p2p/identity/host-key";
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

async function storeOf(host: string) {
  const store = await openRecordStore(join(directory, host, "store"));
  const found = { disk: store.diskId, records: store.load() };
  await store.close();
  return found;
}

describe("berth fleet backup and restore", () => {
  it("restore a host's keys with an empty store, so that its earlier votes no longer count", async () => {
    const copy = join(directory, "h1.backup");
    const before = {
      home: openFleetHome(join(directory, "h1")),
      key: (await loadHostKey(join(directory, "h1"))).peerId,
    };
    const { disk } = await storeOf("h1");
    expect((await berth(`fleet backup ${copy}`)).exitCode).toBe(0);
    expect((await berth(`fleet restore ${copy}`)).stderr).toContain("already a member of fleet shop");
    rmSync(join(directory, "h1"), { recursive: true });
    expect(await berth(`fleet restore ${copy}`)).toMatchObject({ exitCode: 0 });
    expect(openFleetHome(join(directory, "h1"))).toEqual(before.home);
    expect((await loadHostKey(join(directory, "h1"))).peerId).toBe(before.key);
    expect(loadFleetKey(join(directory, "h1"))?.publicKey).toBe(before.home.members.fleetKey);
    const after = await storeOf("h1");
    expect(after.disk).not.toBe(disk);
    expect(after.records).toEqual([{ kind: "voter-disk", value: { voter: after.disk } }]);
    expect((await berth("audit")).stdout).toContain("fleet restore");
  });

  it("require the passphrase for an encrypted backup", async () => {
    const copy = join(directory, "sealed");
    writeFileSync(join(directory, "word"), "correct horse\n");
    await berth(`fleet backup ${copy} --passphrase-file ${join(directory, "word")}`, "h2");
    const key = readFileSync(join(directory, "h2", "host.key")).toString("base64");
    expect(readFileSync(copy, "utf8")).not.toContain(key);
    rmSync(join(directory, "h2"), { recursive: true });
    expect(await berth(`fleet restore ${copy}`, "h2", { answers: [] })).toMatchObject({ exitCode: 64 });
    expect(existsSync(join(directory, "h2", "fleet.json"))).toBe(false);
    expect(await berth(`fleet restore ${copy}`, "h2", { answers: ["correct horse"] })).toMatchObject({ exitCode: 0 });
  }, 90_000);

  it("refuse an existing store, a backup readable by others, and a file that is not a backup", async () => {
    const copy = join(directory, "copy");
    await berth(`fleet backup ${copy}`);
    mkdirSync(join(directory, "h9", "store"), { recursive: true });
    expect((await berth(`fleet restore ${copy}`, "h9")).stderr).toContain("move the state directory away");
    chmodSync(copy, 0o644);
    expect((await berth(`fleet restore ${copy}`, "h8")).stderr).toContain("is readable by other users");
    writeFileSync(join(directory, "other"), "{}", { mode: 0o600 });
    expect((await berth(`fleet restore ${join(directory, "other")}`, "h8")).exitCode).toBe(1);
    expect((await berth(`fleet restore ${join(directory, "none")}`, "h8")).exitCode).toBe(4);
  });
});

describe("an interrupted berth fleet restore", () => {
  /** Restores h1's backup on h9, which fails after it has created the store. Returns the command. */
  async function interrupt(): Promise<string> {
    const [copy, obstacle] = [join(directory, "copy"), join(directory, "h9", "host.key.new")];
    await berth(`fleet backup ${copy}`);
    mkdirSync(obstacle, { recursive: true });
    await expect(berth(`fleet restore ${copy}`, "h9")).rejects.toThrow("EISDIR");
    expect(existsSync(join(directory, "h9", "store"))).toBe(true);
    rmSync(obstacle, { recursive: true });
    return `fleet restore ${copy}`;
  }

  it("is completed by the same command, with a new disk ID", async () => {
    const restore = await interrupt();
    const { disk } = await storeOf("h9");
    expect(await berth(restore, "h9")).toMatchObject({ exitCode: 0 });
    expect(openFleetHome(join(directory, "h9")).self).toBe("h1");
    expect((await storeOf("h9")).disk).not.toBe(disk);
    expect(existsSync(join(directory, "h9", "restore.json"))).toBe(false);
  });

  it("is not mixed with another backup", async () => {
    await interrupt();
    await berth(`fleet backup ${join(directory, "other")}`, "h2");
    const { stderr } = await berth(`fleet restore ${join(directory, "other")}`, "h9");
    expect(stderr).toContain("an interrupted restore of h1");
  });

  it("does not replace a store that has been used since", async () => {
    const restore = await interrupt();
    const store = await openRecordStore(join(directory, "h9", "store"));
    await store.put([{ kind: "voter-active", value: { cfg: 1 } }]);
    await store.close();
    expect((await berth(restore, "h9")).stderr).toContain("this host has its own state");
    expect((await storeOf("h9")).records).toHaveLength(2);
  });
});

describe("the configuration in a backup", () => {
  const at = (...names: string[]) => join(directory, ...names);
  const textOf = (...names: string[]) => readFileSync(at(...names), "utf8");
  const packaged = readFileSync(new URL("../../../../deploy/config.yaml", import.meta.url), "utf8");

  /** Writes a configuration directory, and returns the option that selects it. */
  function configure(name: string, files: Record<string, string>): string {
    mkdirSync(at(name, "conf.d"), { recursive: true });
    for (const [file, text] of Object.entries({ "config.yaml": packaged, ...files }))
      writeFileSync(at(name, file), text, { mode: 0o600 });
    return `--config ${at(name, "config.yaml")}`;
  }

  it("is installed, except for the watchdog device and the files that the new machine has", async () => {
    const saved = {
      "config.yaml": "classes: [old]\n",
      "conf.d/volumes.yaml": "volume_dir: /srv/guests\n",
      "conf.d/site.yaml": "shutdown_timeout: 1\n",
      "conf.d/watchdog.yaml": "watchdog: /dev/absent\n",
    };
    await berth(`fleet backup ${at("copy")} ${configure("old", saved)}`);
    const option = configure("new", { "conf.d/site.yaml": "shutdown_timeout: 2\n" });
    const { stderr } = await berth(`fleet restore ${at("copy")} ${option}`, "h9");
    expect(textOf("new/config.yaml")).toBe(saved["config.yaml"]);
    expect(textOf("new/conf.d/volumes.yaml")).toBe(saved["conf.d/volumes.yaml"]);
    expect(statSync(at("new/conf.d/volumes.yaml")).mode & 0o777).toBe(0o600);
    expect(existsSync(at("new/conf.d/watchdog.yaml"))).toBe(false);
    expect(textOf("new/conf.d/site.yaml")).toBe("shutdown_timeout: 2\n");
    expect(textOf("h9/saved-configuration/conf.d/site.yaml")).toBe(saved["conf.d/site.yaml"]);
    expect(stderr).toContain(at("h9/saved-configuration/conf.d/site.yaml"));
  });

  it("decides where the state is restored", async () => {
    await berth(`fleet backup ${at("copy")} ${configure("old", { "conf.d/state.yaml": `state_dir: ${at("h9")}\n` })}`);
    await run(
      `fleet restore ${at("copy")} ${configure("new", { "config.yaml": `state_dir: ${at("h8")}` })}`.split(" "),
    );
    expect(openFleetHome(at("h9")).self).toBe("h1");
  });
});

it("restores a backup without guests and configuration, and says what it lacks", async () => {
  const copy = join(directory, "copy");
  await berth(`fleet backup ${copy}`);
  const backup = JSON.parse(readFileSync(copy, "utf8"), (key, value) => (key.startsWith("saved-") ? undefined : value));
  writeFileSync(copy, JSON.stringify(backup));
  expect((await berth(`fleet restore ${copy}`, "h9")).stderr).toContain("guests wait for `berth accept-data`");
  expect(existsSync(join(directory, "h9", "saved-guests.json"))).toBe(true);
});

it("saves the stops of an agent that is not running, without the maintenance slot", async () => {
  const [copy, stop] = [join(directory, "copy"), { guest: "db1", serial: 7, by: "ann" }];
  const store = await openRecordStore(join(directory, "h2", "store"));
  await store.put([{ kind: "stops", value: [stop, { ...stop, guest: "maintenance/" }] }]);
  expect((await berth(`fleet backup ${copy}.locked`, "h2")).stderr).toContain("lacks the stops");
  await store.close();
  await berth(`fleet backup ${copy}`, "h2");
  await berth(`fleet restore ${copy}`, "h9");
  expect(JSON.parse(readFileSync(join(directory, "h9", "saved-guests.json"), "utf8")).stops).toEqual([stop]);
});
