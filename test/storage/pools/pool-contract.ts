/** What every kind of pool must do. The guest `db` writes throughout, and begins on a file outside the pool. */

import { join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { afterAll, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { backupTool } from "../../support/backup-tool.ts";
import { checkData, diagnose, liveMigration, nextWrite, powerCut, settle, until } from "../scenarios/scenarios.ts";
import type { Testbed } from "../scenarios/testbed.ts";
import type { Host } from "../scenarios/writing-guest.ts";
import { createImage, documented, interruptedClone, type PoolType, smallGuest } from "./manual.ts";

export interface PoolKind {
  start(): Promise<Testbed>;
  readonly type: PoolType;
  /** The arguments of `berth pool add NAME`. @default those of the manual */
  source?(): string;
  /** A fast command that lists the volumes, where the agent runs under its unit. */
  readonly listing?: string;
  /** The backup directory. @default one on the test machine, which the hosts share */
  readonly backups?: string;
  /** Arguments that no host can use, and what the refusal must say. */
  readonly broken: () => readonly [string, RegExp];
  /** Returns a script in which `work` can open a volume that no guest has open. */
  withVolume(name: string, work: (image: string) => string): string;
  readonly format: "raw" | "qcow2";
  readonly hasSnapshots: boolean;
}

export function poolContract(
  kind: PoolKind,
  more?: (site: { bed(): Testbed; berth(line: string): Promise<string> }) => void,
) {
  let bed: Testbed;
  const berth = (line: string) => bed.sh("h1", `berth ${line} 2>&1`);
  const refused = (line: string) => bed.sh("h1", `if berth ${line} 2>&1; then exit 1; fi`);
  const agent = () => agentClient({ socketPath: bed.socketOf("h1"), deadlineMs: 60_000 });
  const volumes = async (pattern: string) =>
    (await agent().volumes("main")).items.map(({ name }) => name).filter((name) => name.includes(pattern));
  const onVolume = async (pattern: string, work: (image: string) => string) =>
    bed.sh("h1", kind.withVolume((await volumes(pattern))[0] ?? "none", work));
  /** Fails unless each range, such as `1 0 1M`, is filled with its byte. */
  const reads =
    (...ranges: string[]) =>
    (image: string) =>
      `qemu-io -r -f ${kind.format} ${ranges.map((range) => `-c 'read -P ${range}'`).join(" ")} ${image}`;
  const write = (range: string) =>
    bed.sh(
      "h1",
      `for line in 'write -P ${range}' flush; do virsh qemu-monitor-command web --hmp "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \\"$line\\""; done`,
    );
  const owner = async (): Promise<Host> => (await nextWrite(bed)).host;
  const runs = () =>
    until(
      "web runs",
      async () =>
        (await agent().snapshot()).claims.guests.some(({ guest, phase }) => guest === "web" && phase === "running"),
      { everyMs: 3_000 },
    );

  vi.setConfig({ testTimeout: 900_000 });
  beforeAll(async () => {
    bed = await kind.start();
    await bed.sh("h1", `cd /run; ${createImage}`);
    await nextWrite(bed);
    await berth("policy push /etc/berth/policy --yes --wait");
  }, 900_000);
  beforeEach(({ onTestFailed }) => onTestFailed(async () => console.error(await diagnose(bed)), 300_000));
  afterAll(() => bed?.[Symbol.asyncDispose]());

  it("is checked on its hosts before it is added", async () => {
    const [source, reason] = kind.broken();
    expect(await refused(`pool add main ${source}`)).toMatch(reason);
    const add = kind.source ? `berth pool add main ${kind.source()}` : documented(kind.type).add[0]?.command;
    expect(await bed.sh("h1", `${add} 2>&1`)).toMatch(/ready on h1, h2/);
  });

  it("takes over the disk of a running guest, which no rollback undoes", async () => {
    await berth("set db --pool main");
    await checkData(bed, await owner());
    await berth("policy rollback --yes --wait");
    expect(await bed.sh(await owner(), "virsh domblklist db --inactive")).toContain("-moved");
  });

  it("grows and adds disks of a running guest", async () => {
    await berth("set db --disk 12M");
    await berth("attach db --disk 4M");
    const sizes = await bed.sh(await owner(), "virsh domstats --block db | sed -n 's/.*capacity=//p'");
    expect(sizes.split("\n").map((bytes) => Number(bytes) >> 20)).toEqual([12, 4]);
    expect(await volumes("db-vda")).toHaveLength(1);
    await checkData(bed, await owner());
  });

  it("loses no acknowledged write in a live migration", () => liveMigration(bed));
  it("loses no acknowledged write in a power cut", () => powerCut(bed));

  more?.({ bed: () => bed, berth });

  it("copies an image for a new guest, and the running guest for a clone", async () => {
    await settle(bed);
    expect(await bed.sh(await owner(), "virsh dumpxml db --inactive")).toContain("<berth-left:disk target=");
    await berth("stop db --yes");
    await bed.sh("h1", `[ -e /run/key.pub ] || { cd /run; ${createImage}; }`);
    await bed.sh("h1", `cd /run; ${documented(kind.type).guests[0]?.command} ${smallGuest} --host h1`);
    await runs();
    await write("2 2M 1M");
    await berth("clone web copy --down");
    await onVolume("copy", reads("1 1M 1M", "2 2M 1M", "0 3M 1M"));
  });

  if (kind.listing !== undefined)
    it("leaves no volume of a clone whose agent was killed", async () => {
      const outcome = await bed.sh("h1", interruptedClone(kind.listing ?? ""));
      if (outcome === "done") await berth("delete cut --disks --yes");
      else expect(outcome).toBe("undone");
      expect(await volumes("cut")).toEqual([]);
      await runs();
    });

  it("backs a running and a stopped guest up, and restores each backup to a new volume", async () => {
    const directory = kind.backups ?? join(bed.guest.directoryOf("h1"), "../backups");
    await bed.sh("h1", `mkdir -p ${directory}`);
    await berth(`backup setup ${directory} --at ${(new Date().getHours() + 12) % 24}:00 --key-file /run/recovery.key`);
    await berth("backup create web");
    await write("6 2M 1M");
    expect(await berth("backup create web")).toMatch(/It has read 1(\.\d+)?MiB/);
    await write("5 2M 1M");
    await berth("stop web --yes");
    await berth("backup create web");
    const { items } = await agent().backupList({ guest: "web" });
    expect(items.map(({ kind }) => kind)).toEqual(["full", "incremental", "incremental"]);
    for (const [options, range] of [
      ["", "5 2M 1M"],
      [`--backup ${items[1]?.name}`, "6 2M 1M"],
      [`--backup ${items[0]?.name}`, "2 2M 1M"],
    ] as const) {
      const [old] = await volumes("web");
      await berth(`restore web ${options} --yes`);
      await berth(`pool delete-volume main ${old} --yes`);
      await onVolume("web", reads("1 1M 1M", range));
    }
    await berth("backup disable");
    await berth("start web");
    await runs();
  });

  it("restores the recipe's backup, and reverts to a snapshot where it has them", async () => {
    await bed.sh("h1", `mkdir /run/backup; ${backupTool} /run/backup`);
    await write("3 2M 1M");
    if (kind.hasSnapshots) await berth("snapshot create web one");
    else expect(await refused("snapshot create web one")).toContain("not a file");
    await write("4 2M 1M");
    await berth("stop web --yes");
    if (kind.hasSnapshots) {
      await berth("snapshot revert web one --yes");
      await berth("snapshot delete web one --yes");
      await onVolume("web", reads("3 2M 1M"));
    }
    await bed.sh("h1", "install -m 644 /run/backup/web/current/vda.qcow2 /run");
    await onVolume("web", (image) => `qemu-img convert -n -O ${kind.format} /run/vda.qcow2 ${image}`);
    await onVolume("web", reads("1 1M 1M", "2 2M 1M"));
  });

  it("deletes only a guest's own volumes, and shows none of their data in a later one", async () => {
    await berth("delete copy --disks --yes");
    expect(await volumes("copy")).toEqual([]);
    await berth("set web --disk 8M");
    await berth("clone web again --down --pool main");
    await onVolume("again", reads("2 2M 1M", "0 3M 5M"));
    expect(await refused(`pool delete-volume main ${await volumes("web")} --yes`)).toContain("web uses it");
    await berth("delete again --yes");
    await berth(`pool delete-volume main ${await volumes("again")} --yes`);
    expect(await volumes("-")).toHaveLength(3);
  });

  it("gives a deleted guest's name to a new one, and deletes the former's volumes by its id", async () => {
    const create = `cd /run; ${documented(kind.type).guests[0]?.command} ${smallGuest} --host h1`;
    await berth("delete web --yes");
    const kept = await volumes("web");
    await bed.sh("h1", create);
    await runs();
    const id = await bed.sh("h1", `berth get former-guests | awk '$1 == "web" { print $2 }'`);
    await berth(`delete web --id ${id} --disks --yes`);
    const left = await volumes("web");
    expect(left.filter((volume) => kept.includes(volume))).toEqual([]);
    expect(await bed.sh("h1", "virsh domblklist web")).toContain(left[0]);
    await berth("stop web --yes");
  });

  it("keeps its guests after its removal", async () => {
    await berth("pool remove main");
    await berth("start web");
    await berth("start db");
    await checkData(bed, await owner());
  });
}
