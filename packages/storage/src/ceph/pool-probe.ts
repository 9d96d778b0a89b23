import { constants } from "node:os";
import { reasonOf } from "@berth/runtime/agent-error";
import type { DiskLocation, DiskSource, StorageBackend, StorageHost, StoreState } from "../backend.ts";
import { ToolError } from "../run-tool.ts";
import { awaitProbe } from "../store-command.ts";
import { clientName, runCephTool, secretProblem } from "./ceph-tool.ts";

export const poolStore: Required<Pick<StorageBackend, "store" | "probe">> = { store: poolName, probe: probePool };

const hangs: StoreState = { is: "hangs", why: "its monitors or OSDs do not respond" };
/** Timeout of the `rbd` probe. An overloaded host may take this long although its store is reachable. */
const probeTimeoutMs = 40_000;

function poolOf({ place }: DiskSource): string {
  return place.includes("/") ? place.slice(0, place.lastIndexOf("/")) : "rbd";
}

function poolName({ network }: DiskLocation): string | undefined {
  if (network === undefined) return undefined;
  const cluster = network.servers.length === 0 ? "" : ` at ${network.servers.toSorted().join(",")}`;
  return `Ceph pool ${poolOf(network)} of ${clientName(network)}${cluster}`;
}

/**
 * Probes a pool by requesting an image that does not exist. That exercises the monitors, the key and the pool, and only
 * an OSD can report the image as missing. All hosts request the same objects, so a placement group that is down affects
 * all hosts alike.
 */
async function probePool(location: DiskLocation, host: StorageHost): Promise<StoreState> {
  const disk = location.network;
  if (disk === undefined) return { is: "unknown", why: "it is not a network disk" };
  const { auth } = disk;
  // A read error is ignored: Berth cannot read a private secret, but QEMU still receives it.
  const secret = auth && host.secret(auth);
  const read = await secret?.then(
    (value) => ({ problem: auth && secretProblem(auth, value) }),
    () => undefined,
  );
  if (read?.problem !== undefined) return { is: "lacks", why: read.problem };
  const query = () => queryOsd(disk, { ...host, secret: async () => secret }, read !== undefined);
  return (await awaitProbe(`${poolName(location)}`, query)) ?? hangs;
}

async function queryOsd(disk: DiskSource, host: StorageHost, hasKey: boolean): Promise<StoreState> {
  try {
    const command = ["rbd", "info", "--", `${poolOf(disk)}/berth-probe`] as const;
    await runCephTool(disk, host, command, { timeoutMs: probeTimeoutMs });
    return { is: "responds" };
  } catch (error) {
    return error instanceof ToolError ? stateOf(error, disk, hasKey) : { is: "unknown", why: reasonOf(error) };
  }
}

/** Interprets a failed `rbd` call, whose exit code is an errno value. */
function stateOf({ exit, output, message }: ToolError, disk: DiskSource, hasKey: boolean): StoreState {
  const { ENOENT, EPERM, EACCES, ETIMEDOUT } = constants.errno;
  if (exit === "timeout" || exit === ETIMEDOUT) return hangs;
  // EPERM also comes from an OSD, if the key is restricted to certain images.
  if (/error opening image/.test(output) && (exit === ENOENT || exit === EPERM)) return { is: "responds" };
  if (/error opening pool/.test(output) && exit === ENOENT) return { is: "lacks", why: "the cluster has no such pool" };
  if (hasKey && /couldn't connect to the cluster/.test(output) && (exit === EACCES || exit === EPERM))
    return { is: "lacks", why: `Ceph refuses the key in libvirt's secret for ${clientName(disk)}` };
  if (hasKey && /failed to decode key/.test(output))
    return { is: "lacks", why: `libvirt's secret for ${clientName(disk)} is not a Ceph key (set it without --plain)` };
  return { is: "unknown", why: message };
}
