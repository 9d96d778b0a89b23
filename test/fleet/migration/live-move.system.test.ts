/** The guests write numbered blocks and respond over the network. Failure cases are in `long/`. */
// @module-tag quick
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { readDisk } from "../../support/fleet/disk-record.ts";
import type { Fleet } from "../../support/fleet/fleet.ts";
import { Incident } from "../../support/fleet/incident.ts";
import {
  answersAt,
  berth,
  localFiles,
  moveOf,
  route,
  startMovingFleet,
  virshMigrate,
} from "../../support/fleet/moving-fleet.ts";
import { localFolder, withAnswers, withBallast, withLocalDisk } from "../../support/fleet/moving-guests.ts";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

let fleet: Fleet;
const oneBoot = { boots: [expect.objectContaining({ host: "h1", first: 1 })], faults: [] };

beforeAll(async () => {
  fleet = await startMovingFleet({
    guests: [
      { name: "shared", disk: "locked", edit: (xml) => withAnswers(withBallast(xml), 1) },
      { name: "local", disk: "locked", edit: (xml) => withAnswers(withLocalDisk(xml), 2) },
    ],
  });
});

afterAll(() => fleet?.stop());

async function expectResponses(answers: readonly number[]): Promise<void> {
  const last = answers.at(-1) ?? 0;
  await expect.poll(() => answers.at(-1) ?? 0).toBeGreaterThan(last + 2);
  expect(answers).toEqual(answers.toSorted((a, b) => a - b));
}

describe("a live-migrated guest", () => {
  it("keeps writing to its shared disk and responding when a third host requests the migration", async () => {
    const [from, to, third] = await route(fleet, "shared");
    const answers = await answersAt(third, 1);
    await expectResponses(answers);
    const incident = await Incident.begin(fleet, "live move, shared disk");
    const { code, stdout, stderr } = await berth(third, `move shared --to ${to.name} --bandwidth 4 --progress json`);
    expect([code, stderr]).toEqual([0, expect.stringMatching(/shared +h1 +h2 +live +16MiB of memory/)]);
    const lines = stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
    expect(lines.some(({ phase, left_seconds }) => phase === "memory" && left_seconds > 0)).toBe(true);
    await incident.finish({ guests: ["shared"], on: [to.name], ended: [`shared on ${from.name}`] });
    await expectResponses(answers);
    expect(fleet.diskOf("shared")).toEqual(oneBoot);
    await expect.poll(async () => (await to.libvirtd.run("ss", "-ltn")).stdout).not.toContain(":7949");
  });

  it("keeps running and leaves nothing at the destination if the migration is canceled during the disk copy", async () => {
    const [from, to] = await route(fleet, "local");
    // Holes are copied instantly regardless of bandwidth, so add data beyond the guest's own that takes 16 s to copy.
    await from.libvirtd.run(
      "sh",
      "-c",
      `dd if=/dev/urandom of=${localFolder}/local.img bs=1M seek=48 count=16 conv=notrunc`,
    );
    const moving = berth(to, `move local --to ${to.name} --bandwidth 1`);
    await expect.poll(() => moveOf(from, "local")).toMatchObject({ phase: "disks" });
    expect(localFiles(to)).toEqual(["local.img", "local.img.berth-unfinished"]);
    expect(await berth(to, "move local --cancel")).toMatchObject({ code: 0 });
    expect(await moving).toMatchObject({ code: 1, stderr: expect.stringContaining("no longer needed") });
    await expect.poll(() => localFiles(to)).toEqual([]);
    expect(await fleet.ownerOf("local")).toBe(from);
  });

  it("gets a copy of its local disk at the destination, and the source disk is kept under another name", async () => {
    const [from, to, third] = await route(fleet, "local");
    const answers = await answersAt(third, 2);
    await expectResponses(answers);
    const incident = await Incident.begin(fleet, "live move, local disk");
    const result = await berth(from, `move local --to ${to.name}`);
    expect(result).toMatchObject({ code: 0, stderr: expect.stringContaining(`rm ${localFolder}/${localFiles(from)}`) });
    await incident.finish({ guests: ["local"], on: [to.name], ended: [`local on ${from.name}`] });
    await expectResponses(answers);
    expect(localFiles(from)).toEqual([expect.stringMatching(/^local\.img\.stale-/)]);
    await expect.poll(() => localFiles(to)).toEqual(["local.img"]);
    const lastReported = answers.at(-1) ?? 0;
    const disk = readDisk(to.disk(`${localFolder}/local.img`));
    expect(disk).toEqual(oneBoot);
    expect(disk.boots[0]?.last).toBeGreaterThanOrEqual(lastReported - 1);
  });

  it("has its claim transferred to the destination after `virsh migrate`", async () => {
    const [from, to] = await route(fleet, "shared");
    const incident = await Incident.begin(fleet, "virsh migrate");
    await virshMigrate(from, to, "shared");
    const claim = async () => (await to.snapshot()).claims.guests.find(({ guest }) => guest === "shared");
    await expect.poll(claim).toMatchObject({ owned: true, phase: "running" });
    await incident.finish({ guests: ["shared"], on: [to.name], ended: [`shared on ${from.name}`] });
    expect(fleet.diskOf("shared")).toEqual(oneBoot);
  });
});
