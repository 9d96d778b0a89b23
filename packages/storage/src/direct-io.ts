import { randomUUID } from "node:crypto";
import { diskHost } from "./classify.ts";
import { backingChain, mountPointOf } from "./inspect.ts";
import { probeName, runProbe } from "./probe-process.ts";

/** A directory cannot be opened with O_DIRECT, so the test needs a file. */
const write = `dd if=/dev/zero of="$1" bs=4096 count=1 oflag=direct conv=excl status=none && echo works; rm -f -- "$1"`;
const read = `dd if="$1" of=/dev/null bs=4096 count=1 iflag=direct status=none && echo works`;

async function works(script: string, path: string): Promise<boolean> {
  const output = await runProbe(mountPointOf(path, diskHost()), ["sh", "-c", script, probeName, path]);
  return String(output?.stdout).trim() === "works";
}

/**
 * Whether QEMU could open a new image in `directory` with `cache='none'`. False if the storage does not respond.
 * @param base the image's backing image, which QEMU opens in the same mode
 */
export async function hasDirectIo(directory: string, base?: string): Promise<boolean> {
  if (base !== undefined) {
    const chain = await backingChain(base, diskHost());
    if (chain === undefined) return false;
    for (const image of [base, ...chain]) if (!(await works(read, image))) return false;
  }
  return works(write, `${directory}/.berth-probe-${randomUUID()}`);
}
