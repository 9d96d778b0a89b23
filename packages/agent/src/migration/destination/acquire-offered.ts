import { AgentError } from "@berth/runtime/agent-error";
import { classifyDisk, diskHost } from "@berth/storage";
import type { AcquireDisks } from "../../storage/disk-access.ts";
import type { CallRequest, OfferedDisk } from "../calls.ts";
import { imageAt } from "../disks/disk-images.ts";
import { diskTransfer } from "../disks/disk-transfer.ts";

/** Whether a disk is a shared device that may not exist on this host until it is acquired. */
export function awaitsAcquire({ access, path, top }: OfferedDisk): boolean {
  if (access !== "write" || top.isFile || top.local) return false;
  return classifyDisk({ type: "block", place: path, servers: [] }, diskHost()).backend.acquire !== undefined;
}

/** Acquires the guest's disks, and checks those that could not be examined before. @throws AgentError */
export async function acquireOffered({ xml, disks }: CallRequest<"prepare">, acquire: AcquireDisks): Promise<void> {
  const unchecked = disks.filter(awaitsAcquire);
  await acquire(xml);
  for (const disk of unchecked) {
    const paths = [disk.top, ...disk.below].map(({ path }) => path);
    const here = new Map(await Promise.all(paths.map(async (path) => [path, await imageAt(path)] as const)));
    const method = diskTransfer(disk, (path) => here.get(path));
    if (typeof method !== "string") throw new AgentError("OPERATION_INVALID", `${method.why}; ${method.remedy}`);
  }
}
