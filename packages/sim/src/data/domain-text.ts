/** Converts between the model's definitions and the XML that libvirt would return for them. */

import { disksOf } from "@berth/records/written-disks";
import type { Definition } from "./guest-data.ts";
import { PortError } from "./port-error.ts";

export interface Domain extends Definition {
  readonly name: string;
  readonly uuid: string;
  readonly nvram: string | undefined;
  /** The device of a second, replicated disk. */
  readonly device: string | undefined;
  /** Set for a running domain, whose XML also lists the disk's backing images. */
  readonly running?: { readonly id: number; readonly backing: readonly string[] };
}

export function domainText({ name, uuid, revision, nvram, path, device, running }: Domain): string {
  const backing = (running?.backing ?? []).reduceRight(
    (below, file) => `<backingStore type='file'><source file='${file}'/>${below}</backingStore>`,
    "",
  );
  return [
    `<domain type='kvm'${running === undefined ? "" : ` id='${running.id}'`}>`,
    `<name>${name}</name><uuid>${uuid}</uuid><description>${revision}</description>`,
    nvram === undefined ? "" : `<os><nvram>${nvram}</nvram></os>`,
    `<devices><disk type='file'><driver type='qcow2'/><source file='${path}'/>${backing}<target dev='vda'/></disk>`,
    device === undefined ? "" : `<disk type='block'><source dev='${device}'/><target dev='vdb'/></disk>`,
    "</devices></domain>",
  ].join("");
}

export function definitionIn(xml: string): Definition {
  const [disk] = disksOf(xml);
  if (disk === undefined) throw new PortError("the definition has no disk");
  return { path: disk.source.place, revision: Number(/<description>(\d+)/.exec(xml)?.[1]) };
}
