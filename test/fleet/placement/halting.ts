/** No guest can cause a KVM internal error on demand, so a library in QEMU enters the same run state on SIGURG. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import type { PrivateLibvirtd } from "../../support/libvirtd.ts";

const source = `
void qemu_system_vmstop_request_prepare(void), qemu_system_vmstop_request(int), *signal(int, void (*)(int));
enum { SIGURG = 23, RUN_STATE_INTERNAL_ERROR = 2 };
static void halt(int number) { qemu_system_vmstop_request_prepare(); qemu_system_vmstop_request(RUN_STATE_INTERNAL_ERROR); }
__attribute__((constructor)) static void await(void) { signal(SIGURG, halt); }`;

/** Builds the library in a directory that the hosts share, and returns the `<domain>` child element that loads it. */
export function haltable(directory: string): string {
  const library = join(directory, "halt.so");
  execFileSync("gcc", ["-shared", "-fPIC", "-nostdlib", "-o", library, "-x", "c", "-"], { input: source });
  const space = "xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'";
  return `<qemu:commandline ${space}><qemu:env name='LD_PRELOAD' value='${library}'/></qemu:commandline>`;
}

export async function halt(libvirtd: PrivateLibvirtd, guest: string): Promise<void> {
  await libvirtd.run("sh", "-c", `kill -URG $(cat /run/libvirt/qemu/${guest}.pid)`);
}
