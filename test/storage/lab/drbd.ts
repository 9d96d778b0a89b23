/** A DRBD resource between two machines. The kernel module is version 8.4. */
import type { Machine } from "./machine.ts";

export interface DrbdResource {
  /** @default "r0" */
  readonly name?: string;
  /** Selects the device `/dev/drbdN`, the backing disk (`/dev/ubda` for 0) and the port. @default 0 */
  readonly minor?: number;
  /** Sections such as `net { ... }` and `handlers { ... }`. @default protocol C */
  readonly settings?: string;
}

export const drbdPort = (minor = 0): number => 7789 + minor;

/** Creates the resource and returns its device. Both replicas are then connected, up to date and secondary. */
export async function createDrbdPair(pair: readonly [Machine, Machine], resource: DrbdResource = {}): Promise<string> {
  const { name = "r0", minor = 0, settings = "net { protocol C; }" } = resource;
  const text = `resource ${name} {
  device /dev/drbd${minor};
  disk /dev/ubd${String.fromCharCode(97 + minor)};
  meta-disk internal;
  ${settings}
  ${pair.map((host) => `on ${host.name} { address ${host.address}:${drbdPort(minor)}; }`).join("\n  ")}
}
`;
  await Promise.all(
    pair.map(async (machine) => {
      await machine.writeFile(`/etc/drbd.d/${name}.res`, text);
      await machine.run(`
        echo 'global { usage-count no; }' >/etc/drbd.d/global_common.conf
        mkdir -p /var/lib/drbd; modprobe drbd; drbdadm create-md --force ${name}; sync`);
      await startDrbd(machine, name);
    }),
  );
  // Both disks are empty, so there is nothing to synchronize.
  await pair[0].run(`drbdadm wait-connect ${name}; drbdadm -- --clear-bitmap new-current-uuid ${name}/0`);
  return `/dev/drbd${minor}`;
}

export async function startDrbd(machine: Machine, name = "all"): Promise<void> {
  await machine.run(`modprobe drbd; drbdadm up ${name}`);
}
