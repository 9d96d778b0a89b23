/** The fleet of the job tests, with a backup directory and a way to keep every copy from ending. */

import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { BackupItem } from "@berth/agent/status/items/backup-items";
import { expect, vi } from "vitest";
import { osXml } from "../../differential/guest.ts";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import type { Command } from "../jobs/commands.ts";
import { blockBytes, Site, type SiteOptions } from "../jobs/site.ts";

export const directory = `${nasPath}/backup`;
export const soon = { timeout: 90_000, interval: 200 };

export class BackupSite {
  readonly site: Site;
  readonly keyFile: string;

  private constructor(site: Site) {
    this.site = site;
    this.keyFile = site.keyFile;
  }

  static async start(
    guests: Readonly<Record<string, Pick<Command, "disks" | "firmware">>>,
    options: SiteOptions = {},
  ): Promise<BackupSite> {
    const subjects = Object.entries(guests).map(([guest, parts]) => ({
      guest,
      command: { name: guest, line: "", achieves: {}, ...parts },
    }));
    return new BackupSite(await Site.start(subjects, options));
  }

  /** The signer runs no guest, so each command also crosses hosts. */
  berth(line: string): Promise<string> {
    return this.site.berth(line, this.site.signer);
  }

  async refusal(line: string): Promise<string> {
    const { code, output } = await this.site.client(this.site.signer).run(line);
    expect(code, output).not.toBe(0);
    return output;
  }

  /** Runs a script on every host. */
  async onAll(script: string): Promise<void> {
    for (const { libvirtd } of this.site.fleet.hosts) await libvirtd.run("sh", "-ec", script);
  }

  /** Starts a guest with virsh on h2. */
  async startOutside(guest: string, devices: string, firmware: "bios" | "uefi" = "bios", edit = (xml: string) => xml) {
    const file = `${this.site.fleet.folder}/adopted.xml`;
    const xml = `<domain type='qemu'><name>${guest.replaceAll("&", "&amp;")}</name><memory unit='MiB'>16</memory>${osXml(firmware)}
      <devices><controller type='usb' model='none'/><memballoon model='none'/>${devices}</devices></domain>`;
    writeFileSync(file, edit(xml));
    for (const words of [
      ["define", file],
      ["start", guest],
    ])
      await this.site.owner.libvirtd.run("virsh", ...words);
  }

  /** Starts a guest with virsh on h2, and has the fleet adopt it. */
  async adopt(...definition: Parameters<BackupSite["startOutside"]>) {
    const [guest] = definition;
    await this.startOutside(...definition);
    await expect.poll(() => this.berth(`import ${guest} --host h2|h3 --push`), soon).toBeDefined();
    await expect.poll(() => this.berth(`explain ${guest}`), soon).toContain("h2 owns it");
  }

  /** Creates a guest whose disk has the path that its name gives it, and starts with the blocks `250 0 0`. */
  async create(guest: string, options = ""): Promise<void> {
    const image = `--image ${nasPath}/base/halt.qcow2 --ssh-key ${nasPath}/base/key.pub`;
    await this.berth(
      `new ${guest} --push ${image} --disk 2M --memory 64M --cpus 1 --bridge br0 --host h2|h3${options}`,
    );
    await this.runs(guest);
  }

  /** Pulls the policy, applies a script of sed to it, and pushes it. */
  async editPolicy(script: string): Promise<string> {
    await this.site.sh("rm -rf /run/site");
    await this.berth("policy pull /run/site");
    await this.site.signer.libvirtd.run("sh", "-ec", 'sed -i -E "$0" /run/site/*.cf', script);
    return this.berth("policy push /run/site --wait --yes");
  }

  /** Makes the daily backups begin within a minute. */
  async scheduleSoon(options = ""): Promise<void> {
    const at = new Date(Date.now() + 65_000).toTimeString().slice(0, 5);
    await this.berth(`backup setup ${directory} --at ${at}${options}`);
  }

  async list(guest: string): Promise<readonly BackupItem[]> {
    return (await this.site.agent().backupList({ guest })).items;
  }

  async findings(): Promise<string> {
    const [status] = (await this.site.agent().status()).items;
    return (status?.findings ?? []).map(({ code, lines }) => `${code}: ${lines.join("; ")}`).join("\n");
  }

  async onHostOf(guest: string, script: string): Promise<string> {
    const { host = this.site.owner } = await this.site.locate(guest);
    return (await host.libvirtd.run("sh", "-ec", script)).stdout.trim();
  }

  async images(guest: string): Promise<string[]> {
    const xml = await this.onHostOf(guest, `virsh dumpxml ${guest}`);
    return [...xml.matchAll(/<source file='(\/run\/nas[^']+)'/g)].map(([, path = ""]) => path);
  }

  /** Returns the bytes that fill the first three blocks of an image. */
  async blocksIn(image: string): Promise<string> {
    await this.site.sh(`qemu-img convert -U -O raw ${image} /run/read`);
    const bytes = readFileSync(this.site.signer.libvirtd.outsidePath("/run/read"));
    return [0, 1, 2].map((block) => bytes[block * blockBytes]).join(" ");
  }

  async blocksOf(guest: string): Promise<string[]> {
    const found = [];
    for (const image of await this.images(guest)) found.push(await this.blocksIn(image));
    return found;
  }

  async runs(guest: string): Promise<void> {
    const isRunning = async () => expect((await this.site.locate(guest)).state).toBe("running");
    await vi.waitFor(isRunning, soon).catch(async () => expect.fail(await this.berth(`explain ${guest}`)));
  }

  /** Copies to this directory hang until the result is disposed of. */
  hangCopies(target = directory): Disposable {
    const [bin, flag] = [`${this.site.fleet.folder}/bin`, `${this.site.fleet.folder}/hangs`];
    mkdirSync(bin, { recursive: true });
    writeFileSync(flag, "");
    // A backup's writer is started through ionice, and gets its request as its input.
    for (const [tool, input, subject, pattern] of [
      ["qemu-img", "", "$*", `convert*${target}*`],
      ["ionice", "request=$(cat); exec <<END\n$request\nEND", "$request", `*'"copy"'*${target}*`],
    ]) {
      const wait = `case "${subject}" in ${pattern}) while [ -e ${flag} ]; do sleep 0.1; done;; esac`;
      writeFileSync(`${bin}/${tool}`, `#!/bin/sh\n${input}\n${wait}\nexec /usr/bin/${tool} "$@"\n`, { mode: 0o755 });
    }
    return { [Symbol.dispose]: () => rmSync(flag, { force: true }) };
  }

  async isExported(guest: string): Promise<boolean> {
    return (await this.onHostOf(guest, `virsh backup-dumpxml ${guest} || true`)).includes("berth-export");
  }
}
