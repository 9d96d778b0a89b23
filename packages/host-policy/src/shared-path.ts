import { classifyDisk, diskHost } from "@berth/storage";

export function isSharedPath(path: string): boolean {
  return classifyDisk({ type: "file", place: path, servers: [] }, diskHost()).backend.shared;
}
