/** Runs every command that copies a disk against storage that fails, and judges by the bytes that the guest has. */
import type { JobItem } from "@berth/agent/status/items/job-items";
import { afterEach, describe, expect, test } from "vitest";
import { FailingStorage, type StorageFault } from "../../support/failing-storage.ts";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";
import { launcher } from "../../support/launcher.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const storageError = /No space left|Input\/output error|has failed|could not merge|failed while pivoting/;
const mergeStates = ["stopped", "running", "running, below a later snapshot,"];

/** `far` has its disk on healthy storage, and `near` on the failing one. Only FUSE can be a pool. */
export function testFailingCopies(faults: readonly StorageFault[], { isFuse }: { readonly isFuse: boolean }): void {
  const storage = new FailingStorage("/run/thin", isFuse);
  const { fleet, sh, run, runs, write, pidOf } = diskSite(
    1,
    [
      { name: "far", devices: diskXml("far.qcow2") },
      { name: "near", devices: diskXml(`${storage.path}/near.raw`) },
    ],
    `${storage.mount()}; ip link add br0 type bridge; echo secret > password; mkdir ${storage.path}/backup ${storage.path}/pool backup
    head -c 8M /dev/urandom > data; qemu-img convert -O qcow2 data far.qcow2; cp far.qcow2 image.qcow2
    cp data ${storage.path}/near.raw; truncate -s 200M ${storage.path}/near.raw`,
  );
  const imageOf = (guest: string) => sh(`virsh domblklist ${guest} | awk '$1 == "vda" { print $2 }'`);
  const digestOf = (image: string) => sh(`qemu-img convert -U -O raw ${image} /run/copy; md5sum < /run/copy`);
  const stateOf = async (guest: string) => [await imageOf(guest), await digestOf(await imageOf(guest))];
  const files = () => sh(`find ${storage.path} -type f -name '*.qcow2*' | sort`);
  const jobs = async (): Promise<readonly JobItem[]> => JSON.parse(await sh(`${launcher} get jobs -o json`)).items;
  const setUpBackups = (directory: string) => run(`backup setup ${directory} --key-file /run/recovery.key`);
  const power = async (guest: string, state: string) => {
    await run(state === "running" ? `start ${guest}` : `stop ${guest} --yes`);
  };

  /** The command must fail for the storage's reason, leave no image behind, and leave the guest on its disk. */
  async function expectFailure(guest: string, line: string, fault: StorageFault): Promise<void> {
    const before = [await stateOf(guest), await files()];
    await sh(storage.fail(fault));
    const { code, stdout, stderr } = await berth(fleet().host("h1"), `${line} --yes`);
    await sh(storage.repair());
    expect([code === 0, stdout + stderr]).toEqual([false, expect.stringMatching(storageError)]);
    await expect.poll(async () => [await stateOf(guest), await files()], soon).toEqual(before);
  }

  let added: Promise<string> | undefined;
  const addPool = () => {
    added ??= run(`pool add thin dir:${storage.path}/pool`);
    return added;
  };

  afterEach(() => sh(storage.repair()));

  describe.each(faults)("storage with the fault %s", (fault) => {
    test("fails a full backup and an incremental one", async () => {
      await sh(`mkdir ${storage.path}/backup/${fault}`);
      await setUpBackups(`${storage.path}/backup/${fault}`);
      await expectFailure("far", "backup create far", fault);
      await run("backup create far");
      // An increment is compressed, and must still need more than the 2 MiB that the storage accepts.
      const qemuIo = "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend";
      await sh(`head -c 4M /dev/urandom > /run/noise; chmod 644 /run/noise
        for line in 'write -s /run/noise 1M 4M' flush; do
          virsh qemu-monitor-command --hmp far "${qemuIo} \\"$line\\""
        done`);
      await expectFailure("far", "backup create far", fault);
      expect(JSON.parse(await run("backup list far -o json")).items).toHaveLength(1);
    });

    test("fails a restore, and the guest keeps running", async () => {
      await setUpBackups(`${nasPath}/backup`);
      await run("backup create near");
      const pid = await pidOf("near");
      await expectFailure("near", "restore near", fault);
      expect(await pidOf("near")).toBe(pid);
    });

    test.each(["running", "stopped"])("fails the clone of a %s guest", async (state) => {
      await power("near", state);
      await expectFailure("near", "clone near copy", fault);
      expect(await run("get guests")).not.toContain("copy");
      await power("near", "running");
    });

    if (isFuse) {
      test("fails a new guest", async () => {
        await addPool();
        const hardware = `--bridge br0 --memory 128M --cpus 1 --disk 16M --password-file ${nasPath}/password`;
        await expectFailure("far", `new web --pool thin --image ${nasPath}/image.qcow2 ${hardware} --push`, fault);
      });

      test.each(["running", "stopped"])("fails the move of a %s guest to a pool", async (state) => {
        await addPool();
        await power("far", state);
        await expectFailure("far", "set far --pool thin", fault);
        await power("far", "running");
      });
    }

    test.each(mergeStates)("loses nothing in the merge of a %s guest", async (state) => {
      // Only a write to new blocks can fail, so each merge has its own part of the disk.
      const offset = 16 * (1 + 3 * faults.indexOf(fault) + mergeStates.indexOf(state));
      const base = await imageOf("near");
      await run("snapshot create near first");
      await write("near", 9, `${offset}M 6M`);
      if (state.includes("later")) await run("snapshot create near later");
      const wanted = await digestOf(await imageOf("near"));
      if (state === "stopped") await power("near", state);
      await sh(storage.fail(fault));
      const earlier = (await jobs()).map(({ id }) => id);
      const deletion = berth(fleet().host("h1"), "snapshot delete near first --yes");
      const reason = async () => (await jobs()).find(({ id }) => !earlier.includes(id))?.reason ?? "";
      await expect.poll(reason, soon).toMatch(storageError);
      await sh(storage.repair());
      // QEMU never trusts a file again whose flush has failed.
      if (fault === "flush" && state === "running") await power("near", "stopped");
      if ((await deletion).code !== 0) {
        await runs("near");
        await expect.poll(() => sh("virsh dumpxml near"), soon).toContain("near-vda.first.qcow2");
        await run("snapshot delete near first --yes");
      }
      if (state.includes("later")) await run("snapshot delete near later --yes");
      await power("near", "running");
      await sh(storage.repair());
      expect(await stateOf("near")).toEqual([base, wanted]);
    });
  });
}

export function testFailingMigrations(faults: readonly StorageFault[]): void {
  const storage = new FailingStorage("/run/local", false);
  const caches = ["writeback", "none", "unsafe"];
  const { fleet, on, sh, run, pidOf } = diskSite(
    2,
    caches.map((name) => ({
      name,
      devices: diskXml(`${storage.path}/${name}.qcow2`).replace("<driver", `<driver cache='${name}'`),
    })),
    `${storage.mount()}; head -c 8M /dev/urandom > data
    ${caches.map((name) => `qemu-img convert -O qcow2 data ${storage.path}/${name}.qcow2`).join("; ")}`,
  );

  test("the destination gets storage that can fail", () => on("h2").sh(storage.mount()));

  describe.each(faults)("a destination with the fault %s", (fault) => {
    test.each(caches)("does not get a guest with cache='%s', which keeps its disk", async (guest) => {
      const pid = await pidOf(guest);
      await on("h2").sh(storage.fail(fault));
      const { code } = await berth(fleet().host("h1"), `move ${guest} --to h2 --yes`);
      await on("h2").sh(storage.repair());
      expect([code === 0, await pidOf(guest), await sh(`virsh domstate ${guest}`)]).toEqual([false, pid, "running"]);
      await sh(`qemu-img compare -U data ${storage.path}/${guest}.qcow2`);
      await expect.poll(() => on("h2").sh(`ls ${storage.path}`), soon).toBe("lost+found");
    });
  });

  test("a healthy destination gets the guest and its disk", async () => {
    await run("move unsafe --to h2 --yes");
    await on("h2").sh(`${storage.repair()}; qemu-img compare -U data ${storage.path}/unsafe.qcow2`);
  });
}
