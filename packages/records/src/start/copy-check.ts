/** Keeps a guest from starting on an image file whose copy was interrupted or is still running. */
import { type ImageChain, parseXml, type StatedImage, writtenChains } from "@berth/domain-xml";
import { type FoundDisk, sourceAt } from "../disks.ts";
import { checkedFormat, type ImageFile, type ImageLayout, isRewritten, recordedSize } from "../image-sizes.ts";
import type { DiskPorts } from "../ports.ts";
import type { RecordedSize } from "../record-extension.ts";
import type { StateRecord } from "../state-record.ts";
import { all, type Task } from "../task.ts";

export type CopyPorts = Pick<DiskPorts, "inspectDisks" | "readImage">;

export interface CopyObstacle {
  readonly why: string;
  readonly source: string;
  readonly isUnknown: boolean;
}

interface Finding {
  readonly problem?: string | undefined;
  readonly isUnknown?: true;
  readonly backing?: ImageLayout["backing"];
}

/** libvirt's limit on the length of a backing chain. It ends the check of images that name each other. */
const chainMax = 200;

/**
 * Checks the files of each disk that `xml` writes to, and those of its backing images.
 * @param tops what this host has at the paths of those disks, if the caller has just inspected them
 */
export function* copyObstacle(
  ports: CopyPorts,
  record: StateRecord | undefined,
  xml: string,
  tops: readonly FoundDisk[] = [],
): Task<CopyObstacle | undefined> {
  const parse = parseXml(xml);
  const chains = parse.ok ? writtenChains(parse.root) : [];
  const obstacles = yield* all(chains.map((chain, index) => chainObstacle(ports, record, chain, tops[index])));
  return obstacles.find((each) => each !== undefined);
}

function* chainObstacle(
  ports: CopyPorts,
  record: StateRecord | undefined,
  { target, images: stated, isWhole }: ImageChain,
  top: FoundDisk | undefined,
): Task<CopyObstacle | undefined> {
  const images = [...stated];
  // The iteration also visits the images that are added meanwhile.
  for (const [depth, image] of images.entries()) {
    const { place } = image.source;
    const [here] = depth === 0 && top !== undefined ? [top] : yield* ports.inspectDisks([image.source]);
    const size = recordedSize(record, place, depth === 0 ? target : undefined);
    const { problem, isUnknown = false, backing } = yield* examine(ports, image, here as FoundDisk, size);
    if (problem !== undefined)
      return { why: `its ${depth === 0 ? "disk" : "backing image"} ${place} ${problem}`, source: place, isUnknown };
    if (backing !== undefined && !isWhole && image === images.at(-1) && images.length < chainMax)
      images.push({ source: sourceAt(backing.path), format: backing.format });
  }
  return undefined;
}

function* examine(
  ports: CopyPorts,
  image: StatedImage,
  { path = image.source.place, inode, stamp }: FoundDisk,
  size: RecordedSize | undefined,
): Task<Finding> {
  // A header need not name the format of its backing file. A file of another format then reads as `unreadable`.
  const format = checkedFormat(image.format ?? size?.format ?? "qcow2");
  if (stamp === undefined || format === undefined) return {};
  const incomplete = (fact: string) => ({ problem: `is incomplete: ${fact}; finish or repeat its copy` });
  if (format === "raw" && size !== undefined && stamp.bytes < size.virtualBytes)
    return incomplete(`it has ${stamp.bytes} of the ${size.virtualBytes} bytes that the guest last had`);
  const isForeign = size !== undefined && isRewritten(size, stamp);
  if (format === "raw" && !isForeign) return {};
  const file: ImageFile = { path, inode, stamp, format };
  const layout = yield* ports.readImage(file, isForeign);
  if (layout.is !== "read")
    return layout.is === "unknown" ? { problem: `cannot be checked: ${layout.why}`, isUnknown: true } : {};
  const { shortfall, isUnfinished, backing } = layout;
  // A crash can leave the weaker signs too, so they count only if something other than the guest has written the file.
  if (shortfall !== undefined && (isForeign || !(shortfall.mayBeUnsynced || size?.isShort)))
    return incomplete(`it has ${stamp.bytes} bytes, and its qcow2 tables need at least ${shortfall.neededBytes}`);
  if (isUnfinished && isForeign) return incomplete("the tool that last wrote it has not reached its end");
  if (layout.dataFile !== undefined) {
    const [data] = yield* ports.inspectDisks([sourceAt(layout.dataFile)]);
    if (data?.stamp !== undefined && data.stamp.bytes < layout.virtualBytes)
      return incomplete(`its data file ${layout.dataFile} has ${data.stamp.bytes} of ${layout.virtualBytes} bytes`);
  }
  return { backing };
}
