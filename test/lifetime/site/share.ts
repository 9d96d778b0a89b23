/** The shared storage. The test process has its own mounts, and sees the files at the same paths as the hosts. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, statfsSync, writeFileSync } from "node:fs";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { templateWrite } from "../oracle/disks.ts";
import { variablesBytes } from "../oracle/firmware.ts";
import { type Disk, guestNames, type Model, poolNames } from "../oracle/model.ts";
import { guestImage } from "./guest-image.ts";

/** The volumes of other fleets have the names of this fleet's guests. Only that in `fast` has a mark. */
export const foreignVolume = "berth-ant-vda-0f0f0f0f";
export const foreignMark = JSON.stringify({ version: 1, fleet: "another" });
export const [templateImage, variablesTemplate] = [`${nasPath}/template.qcow2`, `${nasPath}/variables.fd`];
const capacity = "4G";

export class Share {
  readonly #directory: string;
  #throttle: NodeJS.Timeout | undefined;
  #servers: readonly number[] = [];

  constructor(directory: string, model: Model) {
    this.#directory = directory;
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${capacity},mode=755`, "share", directory]);
    execFileSync("mount", ["--bind", "--mkdir", directory, nasPath]);
    createImage("template.qcow2", templateWrite);
    writeFileSync(`${nasPath}/key.pub`, `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"B".repeat(43)}`);
    writeFileSync(`${nasPath}/tools.iso`, Buffer.alloc(65_536));
    writeFileSync(variablesTemplate, Buffer.alloc(variablesBytes));
    // An operator may lend these images to a guest. Berth would choose their names for the guests' second disks.
    if (model.hasShare)
      model.spareDisks.push(...guestNames.map((name, index) => createImage(`${name}-vdb.qcow2`, 4 + index)));
    if (model.layout.storage !== "share") return;
    for (const [index, pool] of poolNames.entries()) {
      mkdirSync(`${nasPath}/${pool}`);
      createImage(`${pool}/${foreignVolume}.qcow2`, 1 + index);
    }
    writeFileSync(`${nasPath}/fast/.${foreignVolume}.owner`, foreignMark);
  }

  /** @param otherServers the processes of other storage, which are slow whenever the share is */
  set(state: Model["share"], otherServers: readonly number[] = []): void {
    const { blocks, bfree, bsize } = statfsSync(this.#directory);
    const size = state === "full" ? (blocks - bfree) * bsize : capacity;
    execFileSync("mount", ["-o", `remount,size=${size}`, this.#directory]);
    clearInterval(this.#throttle);
    this.#signal("SIGCONT");
    this.#servers = [];
    if (state !== "slow") return;
    const { stdout } = spawnSync("pgrep", ["-f", `^bindfs .* ${this.#directory} `], { encoding: "utf8" });
    this.#servers = [...(stdout.match(/\d+/g) ?? []).map(Number), ...otherServers];
    // The servers answer for 100 ms in every 400 ms.
    let tick = 0;
    this.#throttle = setInterval(() => this.#signal(++tick % 4 === 0 ? "SIGCONT" : "SIGSTOP"), 100);
  }

  #signal(name: NodeJS.Signals): void {
    this.#servers = this.#servers.filter((pid) => {
      try {
        return process.kill(pid, name);
      } catch {
        return false;
      }
    });
  }

  close(): void {
    this.set(undefined);
    execFileSync("umount", ["--lazy", nasPath, this.#directory]);
  }
}

/** The extension of the name is the format. */
export function createImage(name: string, write: number): Disk {
  const [draft, path] = ["/run/image-draft", `${nasPath}/${name}`];
  writeFileSync(draft, guestImage(write));
  execFileSync("qemu-img", ["convert", "-f", "raw", "-O", name.replace(/.*\./, ""), draft, path]);
  return { writes: new Set([write]), files: [path] };
}
