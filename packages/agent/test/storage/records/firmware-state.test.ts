import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { dataObstacle } from "@berth/records/start/data-check";
import type { RecordedFirmware } from "@berth/records/state-record";
import { diskHost } from "@berth/storage";
import { beforeEach, expect, it } from "vitest";
import { testDirectory } from "../../../../../test/support/test-directory.ts";
import { inspectFirmware, installFirmware, readFirmware } from "../../../src/storage/records/firmware-state.ts";

let root = "";
beforeEach(() => {
  root = testDirectory();
});

async function recordTpm(files: Readonly<Record<string, string | Buffer>>): Promise<RecordedFirmware> {
  const path = mkdtempSync(join(root, "h1-"));
  for (const [name, contents] of Object.entries(files)) writeFileSync(join(path, name), contents);
  const [recorded] = await readFirmware([{ kind: "tpm", path, isDirectory: true }], diskHost(), "h1");
  if (recorded === undefined) throw new Error(`${path} was not recorded`);
  return recorded;
}

async function obstacleAt(path: string, recorded: RecordedFirmware): Promise<string | undefined> {
  const firmware = [{ ...recorded, path }];
  const record = { guest: "db1", uuid: "", epoch: 1, serial: 1, host: "h1", xml: "", disks: [], firmware };
  return dataObstacle({ record, starting: [], disks: [], firmware: await inspectFirmware(firmware, diskHost(), "h2") });
}

it("installs only a TPM's persistent state, in directories that swtpm's user can enter", async () => {
  const transient = { ".lock": "", "TMP2-00.permall": "half", "tpm2-00.volatilestate": "PCRs" };
  const recorded = await recordTpm({ "tpm2-00.permall": "keys", ...transient });
  const path = join(root, "swtpm/uuid/tpm2");
  expect(await obstacleAt(path, recorded)).toBeUndefined();
  await installFirmware({ ...recorded, path });
  expect(readdirSync(path)).toEqual(["tpm2-00.permall"]);
  expect(readFileSync(join(path, "tpm2-00.permall"), "utf8")).toBe("keys");
  const modes = ["", "swtpm", "swtpm/uuid", "swtpm/uuid/tpm2", "swtpm/uuid/tpm2/tpm2-00.permall"].map((each) =>
    (statSync(join(root, each)).mode & 0o777).toString(8),
  );
  expect(modes).toEqual(["700", "711", "711", "700", "600"]);
});

it("replaces older firmware state completely, and keeps it as a backup", async () => {
  const path = join(root, "tpm2");
  mkdirSync(path);
  writeFileSync(join(path, "tpm2-00.savestate"), "older");
  await installFirmware({ ...(await recordTpm({ "tpm2-00.permall": "newer" })), path });
  expect(readdirSync(path)).toEqual(["tpm2-00.permall"]);
  expect(readFileSync(`${path}.replaced/tpm2-00.savestate`, "utf8")).toBe("older");
});

it("leaves the older copy in place if the record is damaged", async () => {
  const recorded = await recordTpm({ "tpm2-00.permall": "older" });
  await expect(installFirmware({ ...recorded, files: { "tpm2-00.permall": "AAAA" } })).rejects.toThrow();
  expect(readFileSync(join(recorded.path, "tpm2-00.permall"), "utf8")).toBe("older");
});

it("names the host that has firmware state too large for a record", async () => {
  const recorded = await recordTpm({ "tpm2-00.permall": randomBytes(200_000) });
  expect(await obstacleAt(join(root, "tpm2"), recorded)).toMatch(/only on h1$/);
});

it("reports in advance that firmware state cannot be installed into a read-only directory", async () => {
  // Not even root can write under /proc/sys.
  expect(await obstacleAt("/proc/sys/uuid/tpm2", await recordTpm({ "tpm2-00.permall": "keys" }))).toBe(
    "its TPM state from h1 cannot be restored until /proc/sys is in ReadWritePaths of berth-agent.service",
  );
});
