import { readUtf8 } from "@berth/runtime/state/read-file";

export function isControlDomain(): boolean {
  // Tests XENFEAT_dom0. Unlike /proc/xen/capabilities, this file exists before xenfs is mounted.
  return (Number.parseInt(readHypervisorProperty("properties/features").slice(-8), 16) & (1 << 11)) !== 0;
}

export function isLocalXen(uri: string): boolean {
  return /^xen(?:\+unix)?:\/\/\//.test(uri) && process.getuid?.() === 0 && isControlDomain();
}

/** Reads a file in /sys/hypervisor. Returns an empty string if the host does not run on Xen. */
export function readHypervisorProperty(name: string): string {
  try {
    return readUtf8(`/sys/hypervisor/${name}`, "state").trim();
  } catch {
    return "";
  }
}
