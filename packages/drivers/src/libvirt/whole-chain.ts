import { backingChain, childNamed, newElement, sameSource, withChild, type XmlElement } from "@berth/domain-xml";
import { imageFiles } from "@berth/storage";
import { childAttribute } from "./migration/running-disks.ts";

/**
 * Adds the lowest images to a backing chain that is stated only in part. libvirt would find them, but its helper for
 * AppArmor reads no image of a disk that states a chain, and QEMU could then not open them at the guest's next start.
 *
 * @param running the same disk in the running guest, which has the whole chain
 */
export async function withWholeChain(image: XmlElement, running: XmlElement | undefined): Promise<XmlElement> {
  const stated = childNamed(image, "backingStore");
  if (stated !== undefined) return withChild(image, await withWholeChain(stated, running));
  if (childAttribute(image, "format", "type") !== "qcow2") return image;
  const open = running && [running, ...backingChain(running)].find((each) => sameSource(each, image));
  const below = open === undefined ? await readChain(image) : backingChain(open)[0];
  return below === undefined ? image : withChild(image, below);
}

/** libvirt is left to find images that the agent may not read, or that are on the network. */
async function readChain(image: XmlElement): Promise<XmlElement | undefined> {
  const top = childAttribute(image, "source", "file");
  const files = top === undefined ? [] : await imageFiles.backingFiles(top).catch(() => []);
  return files.reduceRight<XmlElement | undefined>((below, { path, format }) => {
    const [type, source] = path.startsWith("/dev/") ? ["block", { dev: path }] : ["file", { file: path }];
    const parts = [newElement("format", { type: format }), newElement("source", source), below];
    return path.startsWith("/") ? newElement("backingStore", { type }, parts) : undefined;
  }, undefined);
}
