/**
 * Takes a guest through every command on one host. After each, the guest writes and is backed up, and both its disks
 * and the restored backup are compared with a model of what it has written. The tests depend on their order.
 */
import { hash } from "node:crypto";
import { expect, test, vi } from "vitest";

export interface BackupHost {
  /** Runs a script with `sh -e` in the host's `volume_dir`, and resolves with its trimmed output. */
  sh(script: string): Promise<string>;
  berth(line: string): Promise<string>;
  /** Resolves once Berth reports the guest as running. */
  runs(guest: string): Promise<void>;
  /** The shell command that runs another tool's backup, and prints its errors if it fails. */
  readonly recipe: string;
  /** libvirt's profile then keeps QEMU from merging images. */
  readonly hasAppArmor?: true;
  readonly backupDirectory: string;
  readonly volumeDirectory: string;
  readonly patience: { readonly timeout: number; readonly interval: number };
}

/** What a block repeats: one byte, or several in hexadecimal. */
type Fill = number | string;
/** The blocks of each disk, by target. */
type Contents = Record<string, Fill[]>;

/** `cli`, `hlt` and the boot signature. A guest that boots this uses no more CPU time. */
const haltingSystem = "faf455aa";
const blockBytes = 65_536;
const blocks = (mib: number, fill: Fill = 0) => Array<Fill>((mib * 2 ** 20) / blockBytes).fill(fill);

/** @param backupsAfter selects, by title, the steps that end with a backup. The others only compare the disks. */
export function testBackedUpCommands(host: BackupHost, backupsAfter = /./): void {
  const { sh, berth, runs, volumeDirectory } = host;
  let guest = new ModeledGuest(host, "shop", { vda: [...blocks(1, haltingSystem), ...blocks(1)] });
  let saved: Contents;
  let detached: Fill[];

  let hasFailed = false;
  /** @param backup `backup-begin` if the recipe must refuse the guest */
  const step = (title: string, backup: "recipe" | "backup-begin", command: () => Promise<unknown>) => {
    const backsUp = backupsAfter.test(title);
    test(`the disks${backsUp ? ` and their backup by ${backup}` : ""} have the guest's data after ${title}`, async ({
      skip,
    }) => {
      skip(hasFailed, "an earlier step has failed");
      hasFailed = true;
      await command();
      await guest.write();
      await guest.expectDisks();
      if (backsUp) {
        await (backup === "recipe" ? guest.expectRecipeRestores() : guest.expectCopyRestores());
        // The next backup must include this write, whatever the next command does to QEMU's bitmaps.
        await guest.write();
      }
      hasFailed = false;
    });
  };

  const snapshot = (kind: string) => async () => {
    await berth(`snapshot create ${guest.name} ${kind}`);
    expect(await sh(`virsh snapshot-list ${guest.name} --name --${kind}`)).toBe(kind);
    saved = structuredClone(guest.contents);
  };
  const revert = (kind: string) => async () => {
    await berth(`snapshot revert ${guest.name} ${kind} --yes`);
    await runs(guest.name);
    guest.contents = saved;
  };

  step("new --push", "recipe", async () => {
    await sh(`perl -e 'print pack("H*", "${haltingSystem}") x 2**18' > cloud.raw
      qemu-img convert -O qcow2 cloud.raw cloud.qcow2
      echo secret > password; ip link add shop0 type bridge`);
    const files = `--image ${volumeDirectory}/cloud.qcow2 --password-file ${volumeDirectory}/password`;
    await berth(`new shop ${files} --memory 128M --cpus 1 --disk 2M --bridge shop0 --push`);
    await runs("shop");
  });

  step("set", "recipe", async () => {
    await berth("set shop --disk 3M");
    guest.contents.vda?.push(...blocks(1));
  });

  step("attach of a new disk", "recipe", async () => {
    await berth("attach shop --disk 2M");
    guest.contents.vdb = blocks(2);
  });

  step("an internal snapshot", "recipe", snapshot("internal"));
  step("a revert to the internal snapshot", "recipe", revert("internal"));
  step("the deletion of the internal snapshot", "recipe", () => berth("snapshot delete shop internal --yes"));

  step("detach", "recipe", async () => {
    // The guest has no operating system that could release the disk, so it loses the disk at its next start.
    await berth("detach shop --disk vdb");
    await berth("stop shop");
    await berth("start shop");
    await runs("shop");
    const { vdb = [], ...others } = guest.contents;
    [detached, guest.contents] = [vdb, others];
  });

  step("attach of a disk that an earlier backup included", "recipe", async () => {
    await berth(`attach shop --disk ${volumeDirectory}/shop-vdb.qcow2`);
    guest.contents.vdb = detached;
  });

  step("attach of a raw disk", "backup-begin", async () => {
    await sh("truncate -s 2M shop-data.raw");
    await berth(`attach shop --disk ${volumeDirectory}/shop-data.raw`);
    guest.contents.vdc = blocks(2);
  });

  // The overlay of the raw disk is a qcow2 file, which the recipe accepts.
  step("an external snapshot", "recipe", snapshot("external"));
  step("a revert to the external snapshot", "recipe", revert("external"));
  step("the deletion of the external snapshot", "backup-begin", async () => {
    const remove = () => berth("snapshot delete shop external --yes");
    if (!host.hasAppArmor) return remove();
    await expect(remove()).rejects.toThrow(/AppArmor.*`berth stop shop`/);
    await berth("stop shop");
    await remove();
    await berth("start shop");
    return runs("shop");
  });

  let clone: ModeledGuest;
  step("clone", "backup-begin", async () => {
    await berth("clone shop copy");
    await runs("copy");
    clone = new ModeledGuest(host, "copy", structuredClone(guest.contents));
  });

  step("delete --disks of the clone's original", "recipe", async () => {
    // The last run of the recipe has refused the original, and must have gone on to the clone.
    await clone.expectLastBackup();
    await berth("delete shop --disks --yes");
    expect(await sh("ls; virsh list --all --name")).not.toMatch(/^shop/m);
    guest = clone;
  });
}

class ModeledGuest {
  static #writes = 0;
  readonly name: string;
  contents: Contents;
  readonly #host: BackupHost;

  constructor(host: BackupHost, name: string, contents: Contents) {
    this.#host = host;
    this.name = name;
    this.contents = contents;
  }

  /** Writes a new byte to an unwritten block near the end of each disk, so that no later write hides a lost one. */
  async write(): Promise<void> {
    const commands = Object.entries(this.contents).flatMap(([target, disk], index) => {
      const [block, byte] = [disk.lastIndexOf(0), ++ModeledGuest.#writes];
      expect(block, `a free block of ${target}`).not.toBe(-1);
      disk[block] = byte;
      const device = `/machine/peripheral/virtio-disk${index}/virtio-backend`;
      return [`write -P ${byte} ${block * blockBytes} ${blockBytes}`, "flush"].map(
        (command) => `qemu-monitor-command ${this.name} --hmp 'qemu-io -d ${device} \\"${command}\\"'`,
      );
    });
    await this.#host.sh(`virsh "${commands.join("; ")}"`);
  }

  async expectDisks(): Promise<void> {
    await this.#expectImages("the guest's disks", await this.#paths());
  }

  async expectRecipeRestores(): Promise<void> {
    const { sh, recipe, backupDirectory } = this.#host;
    await sh(`rm -f ${backupDirectory}/*/last; ${recipe}`);
    await this.expectLastBackup();
  }

  async expectLastBackup(): Promise<void> {
    const { sh, backupDirectory } = this.#host;
    await sh(`rm -rf restored; virtnbdrestore -i ${backupDirectory}/${this.name}/current/ -o $PWD/restored`);
    const images = (await this.#paths()).map((path) => path.replace(/.*\//, "restored/"));
    await this.#expectImages("the restored disks", images);
  }

  async expectCopyRestores(): Promise<void> {
    const { sh, recipe, backupDirectory, patience } = this.#host;
    await sh(`rm -f ${backupDirectory}/*/last ${backupDirectory}/*.qcow2; ${recipe}`);
    const targets = Object.keys(this.contents);
    await this.#expectImages(
      "the recipe's images",
      targets.map((target) => `${backupDirectory}/${this.name}/current/${target}.qcow2`),
    );
    const copyOf = (target: string) => `${backupDirectory}/${target}.qcow2`;
    const disks = targets.map(
      (target) => `<disk name='${target}' type='file'><driver type='qcow2'/><target file='${copyOf(target)}'/></disk>`,
    );
    await sh(`echo "<domainbackup><disks>${disks.join("")}</disks></domainbackup>" > backup.xml
      virsh backup-begin ${this.name} backup.xml`);
    const jobs = `virsh 'domjobinfo ${this.name}; domjobinfo ${this.name} --completed --keep-completed'`;
    await vi.waitFor(async () => expect(await sh(jobs)).toMatch(/None.*Completed/s), patience);
    await this.#expectImages("the copies", targets.map(copyOf));
  }

  async #paths(): Promise<string[]> {
    const list = await this.#host.sh(`virsh dumpxml ${this.name} --xpath '//disk[not(readonly)]/source'`);
    return list.match(/(?<=file=")[^"]+/g) ?? [];
  }

  async #expectImages(what: string, images: readonly string[]): Promise<void> {
    const digests = await this.#host.sh(
      `for image in ${images.join(" ")}; do qemu-img convert -U -O raw $image /run/copy; md5sum < /run/copy; done`,
    );
    const expected = Object.values(this.contents).map((disk) =>
      hash("md5", Buffer.concat(disk.map((fill) => Buffer.alloc(blockBytes, fill, "hex")))),
    );
    expect(digests.match(/\w{32}/g), what).toEqual(expected);
  }
}
