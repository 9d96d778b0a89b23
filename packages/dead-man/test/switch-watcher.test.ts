import { appendFileSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { LogEvent, SwitchWatch } from "@berth/claims";
import { expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { changeBarrier } from "../src/switches/barrier-files.ts";
import { SwitchWatcher } from "../src/switches/switch-watcher.ts";
import { firmwareStamp, removeWatch, writeWatch } from "../src/switches/watch-files.ts";

const soon = { timeout: 20_000 };

async function watching(hasAgent = true, change = changeBarrier) {
  const runDir = testDirectory();
  const [storage, variables] = [join(runDir, "storage"), join(runDir, "variables")];
  const image = join(storage, "db's disk");
  mkdirSync(storage);
  for (const path of [image, variables]) writeFileSync(path, "");
  const setStatus = (mirror = "", state = "running") => {
    const source = `<source file='${image.replace("'", "&apos;")}'/>`;
    const disk = `<disk type='file'>${source}${mirror}<target dev='vda'/></disk>`;
    writeFileSync(
      join(runDir, "draft"),
      `<domstatus state='${state}'><uuid>u</uuid><devices>${disk}</devices></domstatus>`,
    );
    renameSync(join(runDir, "draft"), join(runDir, "db.xml"));
  };
  const confirm = async (serial: number, more: Partial<SwitchWatch> = {}) => {
    const [version, disks] = [{ epoch: 1, serial, host: "h1" }, [{ target: "vda", place: image }]];
    const records = [{ version, disks, image, firmwareStamp: await firmwareStamp([variables]) }];
    writeWatch(runDir, { guest: "db", uuid: "u", firmware: [variables], isInOwnJob: false, records, ...more });
  };
  const notes: LogEvent[] = [];
  const log = (note: LogEvent) => notes.push(note);
  const suspends: string[] = [];
  const suspend = async ({ guest }: { guest: string }) => {
    suspends.push(guest);
    setStatus("", "paused");
  };
  const ports = { mayExecute: () => true, hasAgent: () => hasAgent, suspend, changeBarrier: change, log };
  const watcher = new SwitchWatcher({ runDir, statusDirectory: runDir, ...ports });
  watcher.start();
  onTestFinished(() => watcher.stop());
  setStatus();
  await confirm(1);
  const path = `${image}.berth-switch`;
  const barrier = () => (existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : undefined);
  const beginCopy = () => setStatus("<mirror job='copy'><source file='/copy'/></mirror>");
  return { runDir, storage, variables, notes, setStatus, beginCopy, confirm, barrier, watcher, suspends };
}

test("a barrier follows a block job and the newest record, and ends with the job", async () => {
  const { setStatus, beginCopy, confirm, barrier } = await watching();
  beginCopy();
  await expect.poll(barrier, soon).toMatchObject({ record: { serial: 1 }, switches: [{ to: "/copy" }] });
  await confirm(2);
  await expect.poll(barrier, soon).toMatchObject({ record: { serial: 2 } });
  setStatus();
  await expect.poll(barrier, soon).toBeUndefined();
});

test("a barrier for firmware state ends once a majority has that state", async () => {
  const { variables, confirm, barrier } = await watching();
  appendFileSync(variables, "entry");
  await expect.poll(barrier, soon).toMatchObject({ isFirmwareNewer: true });
  await confirm(2);
  await expect.poll(barrier, soon).toBeUndefined();
});

test("a barrier that cannot be written raises one alarm, and is written once the storage is back", async () => {
  const { runDir, storage, notes, beginCopy, barrier } = await watching();
  rmSync(storage, { recursive: true });
  beginCopy();
  await expect.poll(() => notes, soon).toMatchObject([{ code: "BARRIER_FAILED", guest: "db" }]);
  mkdirSync(storage);
  await expect.poll(barrier, soon).toMatchObject({ uuid: "u" });
  removeWatch(runDir, "u");
  expect(notes).toHaveLength(1);
});

test.each([true, false])(
  "a guest without an image stays paused until its switch is recorded (agent: %s)",
  async (hasAgent) => {
    const { notes, setStatus, confirm, watcher, suspends } = await watching(hasAgent);
    const version = { epoch: 1, serial: 2, host: "h1" };
    await confirm(2, { records: [{ version, disks: [{ target: "vda", place: "rbd/former" }] }] });
    await expect.poll(() => [suspends, watcher.paused], soon).toEqual([["db"], ["db"]]);
    setStatus();
    await expect.poll(() => suspends, soon).toEqual(["db", "db"]);
    await confirm(3);
    await expect.poll(() => watcher.paused, soon).toEqual([]);
    expect(notes).toMatchObject([{ code: "SWITCH_UNRECORDED", guest: "db" }]);
  },
);

test("a restarted dead-man keeps reporting the guest that its predecessor has paused", async () => {
  const { setStatus, confirm, watcher, suspends } = await watching();
  setStatus("", "paused");
  const version = { epoch: 1, serial: 2, host: "h1" };
  await confirm(2, { records: [{ version, disks: [{ target: "vda", place: "rbd/former" }] }] });
  await expect.poll(() => watcher.paused, soon).toEqual(["db"]);
  expect(suspends).toEqual([]);
});

test("a guest stays paused for as long as the barrier of its switch cannot be written", async () => {
  const { runDir, confirm, watcher, suspends } = await watching();
  const [version, image] = [{ epoch: 1, serial: 2, host: "h1" }, join(runDir, "lost", "image")];
  await confirm(2, { records: [{ version, disks: [{ target: "vda", place: image }], image }] });
  await expect.poll(() => [suspends, watcher.paused], soon).toEqual([["db"], ["db"]]);
  mkdirSync(join(runDir, "lost"));
  writeFileSync(image, "");
  await expect.poll(() => watcher.paused, soon).toEqual([]);
});

test("an open job does not cover a switch that begins without an agent", async () => {
  const { beginCopy, confirm, barrier } = await watching(false);
  await confirm(2, { isInOwnJob: true });
  beginCopy();
  await expect.poll(barrier, soon).toMatchObject({ record: { serial: 2 }, switches: [{ to: "/copy" }] });
});

test("a guest pauses if the write of its barrier hangs", async () => {
  const { confirm, suspends } = await watching(false, () => new Promise(() => {}));
  const version = { epoch: 1, serial: 2, host: "h1" };
  await confirm(2, { records: [{ version, disks: [{ target: "vda", place: "/former" }], image: "/former" }] });
  await expect.poll(() => suspends, soon).toEqual(["db"]);
});
