/**
 * QEMU's transient dirty bitmaps, which end with its process. They are managed through QMP, because libvirt's
 * checkpoints accept only qcow2 images and block the revert to a snapshot.
 */
import { childNamed, disksByTarget } from "@berth/domain-xml";
import type { Connection, Domain } from "node-libvirt";
import { rootOf } from "./migration/running-disks.ts";

export interface TopImage {
  readonly node: string;
  readonly bitmaps: readonly {
    readonly name: string;
    readonly isRecording: boolean;
    readonly isInconsistent: boolean;
  }[];
}

interface BlockNode {
  readonly "node-name": string;
  readonly drv: string;
  readonly file: string;
  readonly "dirty-bitmaps"?: readonly { name?: string; recording: boolean; inconsistent?: boolean }[];
}

const granularity = 65_536;

/** QEMU names a node by its options if its header does not describe its backing image, as with one on Ceph. */
function pathOf({ file }: BlockNode): string | undefined {
  return file.startsWith("json:")
    ? (JSON.parse(file.slice(5)) as { file?: { filename?: string } }).file?.filename
    : file;
}

export class GuestBitmaps {
  readonly #libvirt: Connection;
  readonly #domain: Domain;

  constructor(libvirt: Connection, domain: Domain) {
    this.#libvirt = libvirt;
    this.#domain = domain;
  }

  /** Returns the node to which each disk's device writes, by target. An export puts a filter above it, so ask before. */
  async topImages(): Promise<ReadonlyMap<string, TopImage>> {
    const disks = disksByTarget(rootOf(await this.#libvirt.domains.xml(this.#domain)));
    const devices = (await this.#execute("query-block")) as readonly { qdev?: string; inserted?: BlockNode }[];
    const found = new Map<string, TopImage>();
    for (const [target, disk] of disks) {
      const alias = childNamed(disk, "alias")?.attributes.get("name");
      const { inserted } = devices.find(({ qdev = "" }) => qdev === alias || qdev.includes(`/${alias}/`)) ?? {};
      if (inserted === undefined) continue;
      const bitmaps = (inserted["dirty-bitmaps"] ?? []).map(({ name = "", recording, inconsistent = false }) => ({
        name,
        isRecording: recording,
        isInconsistent: inconsistent,
      }));
      found.set(target, { node: inserted["node-name"], bitmaps });
    }
    return found;
  }

  async add(node: string, name: string): Promise<void> {
    await this.#execute("block-dirty-bitmap-add", { node, name, granularity });
  }

  async remove(node: string, name: string): Promise<void> {
    await this.#execute("block-dirty-bitmap-remove", { node, name });
  }

  /**
   * Serves a copy of a bitmap beside the guest's open export. The original goes on recording, in case the backup fails,
   * and the copy ends with the scratch file.
   * @returns the name of the new export, and the NBD context of the bitmap
   */
  async serve(node: string, name: string, scratchFile: string) {
    const nodes = (await this.#execute("query-named-block-nodes", { flat: true })) as readonly BlockNode[];
    const scratch = nodes.find((each) => each.drv === "qcow2" && pathOf(each) === scratchFile)?.["node-name"];
    const [copy, id] = ["berth-changed", `berth-${scratch}`];
    await this.#execute("block-dirty-bitmap-add", { node: scratch, name: copy, granularity, disabled: true });
    await this.#execute("block-dirty-bitmap-merge", { node: scratch, target: copy, bitmaps: [{ node, name }] });
    await this.#execute("block-export-add", { type: "nbd", id, name: id, "node-name": scratch, bitmaps: [copy] });
    return { name: id, context: `qemu:dirty-bitmap:${copy}` };
  }

  #execute(command: string, args?: object): Promise<unknown> {
    return this.#libvirt.monitor.execute(this.#domain, command, args);
  }
}
