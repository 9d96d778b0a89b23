import { classifyDisk, diskHost } from "@berth/storage";

/** Whether a file at this path, which need not exist, is on storage that other hosts can reach. */
export function isSharedPath(place: string): boolean {
  return classifyDisk({ type: "file", place, servers: [] }, diskHost()).backend.shared;
}
