/** Reads and changes the parts of a definition that own firmware state: the UEFI variables and the TPM. */
import { devicesIn } from "./guest-hardware.ts";
import { type FirmwareLocation, firmwareLocations, withImpliedNvram } from "./guest-state.ts";
import {
  attributeOf,
  childNamed,
  descend,
  newElement,
  textOf,
  withAttribute,
  withChild,
  withText,
  type XmlElement,
} from "./xml-tree.ts";

/** What decides whether a guest's firmware can use a given state. */
export interface FirmwareTraits {
  readonly nvram?: {
    readonly loader: string | undefined;
    readonly template: string | undefined;
    readonly format: string;
  };
  readonly tpm?: { readonly version: string; readonly isFile: boolean; readonly secret: string | undefined };
}

const tpmBackends = (domain: XmlElement) =>
  devicesIn(domain).flatMap((device) => (device.name === "tpm" && childNamed(device, "backend")) || []);

export function firmwareTraits(domain: XmlElement): FirmwareTraits {
  const [nvram, loader] = [descend(withImpliedNvram(domain), "os", "nvram"), descend(domain, "os", "loader")];
  const tpm = tpmBackends(domain).find((backend) => attributeOf(backend, "type") === "emulator");
  return {
    ...(nvram && {
      nvram: {
        loader: (loader && textOf(loader)) || undefined,
        template: attributeOf(nvram, "template"),
        format: attributeOf(nvram, "format") ?? "raw",
      },
    }),
    ...(tpm && {
      tpm: {
        version: attributeOf(tpm, "version") ?? "2.0",
        isFile: childNamed(tpm, "source")?.attributes.get("type") === "file",
        secret: childNamed(tpm, "encryption")?.attributes.get("secret"),
      },
    }),
  };
}

/** Names the firmware state that no file of the guest has, or that its files are useless without. */
export function unsavedFirmware(domain: XmlElement): readonly string[] {
  const { nvram, tpm } = firmwareTraits(domain);
  const isInFile = firmwareLocations(domain).some(({ kind }) => kind === "nvram");
  const outside = tpmBackends(domain).filter((backend) => attributeOf(backend, "type") !== "emulator");
  return [
    ...(nvram !== undefined && !isInFile ? ["its UEFI variables, which are not in a file"] : []),
    ...outside.map((backend) => `the state of its ${attributeOf(backend, "type")} TPM`),
    ...(tpm?.secret === undefined ? [] : [`libvirt's secret ${tpm.secret}, without which its TPM state is unreadable`]),
  ];
}

/** Moves the UEFI variables, or a TPM state whose path the definition states. Any other TPM state follows the UUID. */
export function withFirmwareAt(domain: XmlElement, kind: FirmwareLocation["kind"], path: string): XmlElement {
  const os = childNamed(withImpliedNvram(domain), "os");
  const nvram = os && childNamed(os, "nvram");
  if (kind === "nvram")
    return os && nvram
      ? withChild(domain, withChild(os, withText(withAttribute(nvram, "type", undefined), path)))
      : domain;
  const devices = devicesIn(domain).map((device) => {
    const [backend, source] = [childNamed(device, "backend"), descend(device, "backend", "source")];
    if (device.name !== "tpm" || backend === undefined || source === undefined) return device;
    const isEmulated = attributeOf(backend, "type") === "emulator";
    return isEmulated ? withChild(device, withChild(backend, withAttribute(source, "path", path))) : device;
  });
  return withChild(domain, newElement("devices", {}, devices));
}

export function statesVariablesPath(domain: XmlElement): boolean {
  const nvram = descend(domain, "os", "nvram");
  return nvram !== undefined && (textOf(nvram) !== "" || childNamed(nvram, "source") !== undefined);
}

/** libvirt names a guest's UEFI variables after the guest. The end of an id tells apart the guests of one name. */
export function ownVariablesPath(path: string, id: string): string {
  return path.replace(/(\.\w+)?$/, `-${id.slice(-8)}$1`);
}

export function isOwnVariablesPath(own: string, path: string): boolean {
  const id = /-([\da-f.]{8})(?:\.\w+)?$/.exec(own)?.[1];
  return id !== undefined && own === ownVariablesPath(path, id);
}
