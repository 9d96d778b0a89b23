/**
 * Describes a disk to QEMU's tools as libvirt would describe it to QEMU. A definition overrides the names in an image's
 * header, and can confine an image to a part of its file (formatdomain: `backingStore`, `slices`, `dataStore`).
 */
import {
  childNamed,
  childrenNamed,
  descend,
  describeSource,
  elementsOf,
  imageFormat,
  isEncrypted,
  readDisk,
  type XmlElement,
} from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { VolumeResolver } from "./classify.ts";
import { fileNode, type ImageFile, nodeOf } from "./image-files.ts";

/** These children of `<source>` concern only the access to an image, and not what the guest reads. */
const accessParts = ["seclabel", "reservations", "host", "auth", "config"];

/**
 * @param image a `<disk>` or a `<backingStore>`
 * @throws AgentError OPERATION_INVALID unless the tools can read what the guest would read
 */
export function statedImage(image: XmlElement, resolveVolume?: VolumeResolver): ImageFile {
  const [path, format] = [localPath(image, resolveVolume), formatOf(image)];
  const unknown = isEncrypted(image)
    ? "encryption"
    : layoutParts(image).find((name) => name !== "slices" && name !== "dataStore");
  if (unknown !== undefined) throw unreadable(image, `has <${unknown}>`);
  const below = (part: XmlElement) => nodeOf(statedImage(part, resolveVolume));
  const [backing, data] = [childNamed(image, "backingStore"), descend(image, "source", "dataStore")];
  const slice = childrenNamed(descend(image, "source", "slices") ?? image, "slice")[0]?.attributes;
  const parts = {
    ...(slice && {
      file: { driver: "raw", offset: slice.get("offset"), size: slice.get("size"), file: fileNode(path) },
    }),
    // An empty element ends the chain, whatever the header names.
    ...(backing && format !== "raw" && { backing: readDisk(backing) === undefined ? null : below(backing) }),
    ...(data && { "data-file": below(data) }),
  };
  return { path, format, ...(Object.keys(parts).length > 0 && { parts }) };
}

/** Returns the children of `<source>` that make the image differ from its whole file or volume. */
export function layoutParts(image: XmlElement): readonly string[] {
  const source = childNamed(image, "source");
  return (source ? elementsOf(source) : []).flatMap(({ name }) => (accessParts.includes(name) ? [] : name));
}

function localPath(image: XmlElement, resolveVolume: VolumeResolver | undefined): string {
  const stated = readDisk(image);
  const source = stated?.type === "volume" ? resolveVolume?.(stated.place) : stated;
  const isLabel = childNamed(image, "source")?.attributes.has("fdgroup");
  if (source !== undefined && ["file", "block"].includes(source.type) && !isLabel) return source.place;
  throw unreadable(image, "is no file or device of this host");
}

function formatOf(image: XmlElement): string {
  return imageFormat(image) ?? childNamed(image, "format")?.attributes.get("type") ?? "raw";
}

function unreadable(image: XmlElement, fact: string): AgentError {
  const message = `the image ${describeSource(image)} ${fact}, so it can be read only while its guest runs`;
  return new AgentError("OPERATION_INVALID", message);
}
