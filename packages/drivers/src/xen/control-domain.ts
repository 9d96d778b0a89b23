import { readUtf8 } from "@berth/runtime/state/read-file";

export function isControlDomain(): boolean {
  // XENFEAT_dom0. Unlike /proc/xen/capabilities it is there before anything is mounted.
  return (Number.parseInt(hypervisorFact("properties/features").slice(-8), 16) & (1 << 11)) !== 0;
}

/** Whether the guests behind a URI are those that this process reaches with `xl`. */
export function isOwnXen(uri: string): boolean {
  return /^xen(?:\+unix)?:\/\/\//.test(uri) && process.getuid?.() === 0 && isControlDomain();
}

/** What Linux tells of the Xen under it; empty where there is none. */
export function hypervisorFact(name: string): string {
  try {
    return readUtf8(`/sys/hypervisor/${name}`, "state").trim();
  } catch {
    return "";
  }
}
