export type DriveBus = "scsi" | "ide" | "sata";

/** SCSI controller models, by libvirt's names. */
export const scsiModels = ["lsilogic", "lsisas1068", "buslogic", "vmpvscsi"] as const;
export type ScsiModel = (typeof scsiModels)[number];

/** NIC models, by libvirt's names. */
export const nicModels = ["vmxnet3", "vmxnet2", "vlance", "e1000", "e1000e"] as const;
export type NicModel = (typeof nicModels)[number];

export interface MachineDrive {
  readonly bus: DriveBus;
  readonly controller: number;
  readonly unit: number;
  readonly kind: "disk" | "cdrom";
  /** A datastore path such as `[datastore] directory/file.vmdk`. Absent for an empty drive. */
  readonly file?: string;
}

export interface MachineNic {
  readonly model: NicModel;
  readonly network: string;
  /** The MAC address in lower case. @default chosen by the host */
  readonly mac?: string;
}

export interface Machine {
  readonly name: string;
  /** @default chosen by the host */
  readonly uuid?: string;
  readonly is64Bit: boolean;
  readonly firmware: "bios" | "efi";
  /** The guest's annotation in vSphere. */
  readonly notes: string;
  readonly memoryMib: number;
  readonly vcpus: number;
  /** SCSI controller models by bus number. */
  readonly scsi: ReadonlyMap<number, ScsiModel>;
  readonly drives: readonly MachineDrive[];
  readonly nics: readonly MachineNic[];
}

const busLimits: Readonly<Record<DriveBus, { readonly drives: number; readonly controllers: number }>> = {
  scsi: { drives: 15, controllers: 4 },
  ide: { drives: 2, controllers: 2 },
  sata: { drives: 30, controllers: 4 },
};

/** Returns `sda`, `hda` or `sata0`. SATA has its own naming, because libvirt's names would collide with SCSI's. */
export function driveName({ bus, controller, unit }: Pick<MachineDrive, "bus" | "controller" | "unit">): string {
  // Unit 7 of a SCSI bus is the controller.
  const position = bus === "scsi" && unit > 7 ? unit - 1 : unit;
  const index = controller * busLimits[bus].drives + position;
  return bus === "sata" ? `sata${index}` : `${bus === "ide" ? "hd" : "sd"}${letters(index)}`;
}

export function driveSlot(bus: DriveBus, name: string): Pick<MachineDrive, "controller" | "unit"> | undefined {
  const { drives, controllers } = busLimits[bus];
  for (let index = 0; index < drives * controllers; index += 1) {
    const position = index % drives;
    const unit = bus === "scsi" && position >= 7 ? position + 1 : position;
    const found = { controller: Math.floor(index / drives), unit };
    if (driveName({ bus, ...found }) === name) return found;
  }
  return undefined;
}

function letters(index: number): string {
  const last = String.fromCharCode(97 + (index % 26));
  return index < 26 ? last : letters(Math.floor(index / 26) - 1) + last;
}
