import { classifyDisk, diskHost } from "@berth/storage";

/** Whether a file at this path, which need not exist, is on storage that other hosts can reach. */
export function isSharedPath(path: string): boolean {
  return classifyDisk({ type: "file", place: path, servers: [] }, diskHost()).backend.shared;
}
