/** libvirt's helper process runs outside the container's PID namespace, so the guest cannot alter it. */
import { readdirSync } from "node:fs";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";

/** Whether the process is the helper of the named container. Throws if procfs is temporarily unreadable. */
export function isHelperOf(pid: number, name: string): boolean {
  const args = (readTextOrUndefined(`/proc/${pid}/cmdline`) ?? "").split("\0");
  return args[0]?.endsWith("/libvirt_lxc") === true && args[args.indexOf("--name") + 1] === name;
}

/** The children include the container's init. When init dies, the kernel kills its whole PID namespace. */
export function childrenOf(helper: number): readonly number[] {
  const pids = readdirSync("/proc").map(Number).filter(Number.isSafeInteger);
  return pids.filter((pid) => {
    const stat = readTextOrUndefined(`/proc/${pid}/stat`) ?? "";
    return Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[1]) === helper;
  });
}
