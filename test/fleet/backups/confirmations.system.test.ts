/** What changes between a plan and its confirmation. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { launcher } from "../../support/launcher.ts";
import { timeoutMs } from "../jobs/site.ts";
import { BackupSite, soon } from "./site.ts";

let backups: BackupSite;

vi.setConfig({ testTimeout: 2 * timeoutMs });
beforeAll(async () => {
  backups = await BackupSite.start({ db: { disks: ["qcow2"] } });
  await backups.site.setUpBackups();
}, 3 * timeoutMs);

afterAll(() => backups?.site[Symbol.asyncDispose]());

/** Returns the command with the token of its dry run. */
async function planned(line: string): Promise<string> {
  const [option] = /--plan \S+/.exec(await backups.berth(`${line} --dry-run`)) ?? [];
  return `${line} --yes ${option}`;
}

/** Runs a command on a terminal up to its question. The result says yes, and returns all that the command has printed. */
async function ask(line: string): Promise<() => Promise<string>> {
  // Without `exec`, dash stays the command's parent, and Berth asks no question of a script.
  const command = `exec ${launcher} ${line}`;
  const [file, ...args] = backups.site.signer.libvirtd.inside("script", "-qefc", command, "/dev/null");
  const terminal = spawn(file, args);
  let output = "";
  terminal.stdout.on("data", (text) => {
    output += text;
  });
  await expect.poll(() => output, soon).toContain("[y/N]");
  return async () => {
    terminal.stdin.write("yes\n");
    await once(terminal, "close");
    return output;
  };
}

test("the answer to a deletion does not delete the guest's successor", async () => {
  await backups.create("lab");
  const answer = await ask("delete lab --disks");
  await backups.berth("delete lab --disks --yes");
  await backups.create("lab");
  await backups.site.write("lab", 0, 2, 1);
  expect(await answer()).toContain("lab is another guest now");
  expect(await backups.blocksIn(`${nasPath}/lab.qcow2`)).toBe("250 2 0");
});

test("a deletion is refused once the guest has a disk that its plan did not show", async () => {
  const deletion = await planned("delete lab --disks");
  await backups.site.sh("cp base/qcow2 payroll.qcow2");
  await backups.berth(`attach lab --disk ${nasPath}/payroll.qcow2`).catch(String);
  expect(await backups.refusal(deletion)).toMatch(/other disks now .*payroll/);
  expect(await backups.blocksIn(`${nasPath}/payroll.qcow2`)).toBe("1 0 0");
  await backups.runs("lab");
});

test("a restore is refused once it would use another backup than it has named", async () => {
  await backups.berth("backup create db");
  await backups.site.write("db", 0, 9, 1);
  const answer = await ask("restore db");
  await backups.berth("backup create db");
  const images = await backups.images("db");
  expect(await answer()).toContain(`would now use the backup ${(await backups.list("db"))[1]?.name}`);
  expect(await backups.images("db")).toEqual(images);
});

test.each(["revert", "delete"])("a snapshot that was taken again is not the one to %s", async (action) => {
  await backups.berth("snapshot create db nightly");
  const [line, takenMs] = [await planned(`snapshot ${action} db nightly`), Date.now()];
  await backups.berth("snapshot delete db nightly --yes");
  // libvirt notes the time in seconds.
  await expect.poll(() => Date.now() - takenMs, soon).toBeGreaterThan(1_000);
  await backups.berth("snapshot create db nightly");
  expect(await backups.refusal(line)).toContain("the snapshot is now nightly of");
  await backups.berth("snapshot delete db nightly --yes");
});

test("a token confirms only its own command", async () => {
  const line = await planned("delete db");
  expect(await backups.refusal(`${line} --disks`)).toContain("other steps");
  expect(await backups.refusal("delete db --plan 1234")).toContain("is no token");
});

test("a plan stays valid while its guest moves, and creates the files that it has named", async () => {
  const [first] = await backups.list("db");
  const shown = await backups.berth(`restore db --backup ${first?.name} --dry-run`);
  await backups.berth("move db");
  await backups.berth(`restore db --backup ${first?.name} --yes ${/--plan \S+/.exec(shown)}`);
  expect(await backups.blocksOf("db")).toEqual(["1 0 0"]);
  expect(shown).toContain(`restored to ${(await backups.images("db"))[0]},`);
});
