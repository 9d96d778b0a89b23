/** A running guest outlives the removal of a file or a network. These checks precede a job's shutdown of such a guest. */
import { basename } from "node:path";
import type { GuestId } from "@berth/claims";
import { writeXml, type XmlElement } from "@berth/domain-xml";
import { driverOf } from "@berth/drivers/driver-table";
import type { Requirement } from "@berth/drivers/host-fit";
import { guestProcess } from "@berth/drivers/libvirt/guest-process";
import { guestWord, isActive } from "@berth/model";
import { conditionOf } from "@berth/runtime/agent-error";
import { diskHost, locatePath, openFiles, writableFiles } from "@berth/storage";
import { inspect, reachableHosts, refusal, type TaskDependencies } from "./task-context.ts";

/** The kernel appends this to the link of a descriptor whose file was removed. */
const unlinkedSuffix = " (deleted)";

/** The guest itself occupies its ports, memory and devices, so those cannot be judged while it runs. */
const judged: readonly Requirement["kind"][] = [
  "path",
  "volume",
  "network",
  "network-device",
  "network-filter",
  "secret",
];

/**
 * Asks the host that runs the guest now, which need not be the job's.
 * @until 0.7.0: a host of release 0.5.0 lacks the call, and is not checked.
 * @param next the definition with which the guest is to start again
 * @throws AgentError if the guest's shutdown would free the last copy of an image, or leave it off
 */
export async function requireSafeShutdown(deps: TaskDependencies, guest: GuestId, next: XmlElement): Promise<void> {
  const owner = deps.ownership.guest(guest)?.claim?.owner;
  const host = reachableHosts(deps).find((each) => each === owner) ?? deps.home.self;
  const answer = await deps.rpc
    .call(host, "inspectShutdown", { guest, xml: writeXml(next) })
    .catch((error: unknown) => {
      if (conditionOf(error) !== "CALL_UNKNOWN") throw error;
    });
  if (answer?.obstacle !== undefined) throw refusal(answer.obstacle);
}

/** Undefined if the guest does not run here. */
export async function shutdownObstacle(
  deps: TaskDependencies,
  guest: GuestId,
  xml: string,
): Promise<string | undefined> {
  const domain = deps.domains.byName.get(guest);
  if (domain === undefined || !isActive(domain.state)) return undefined;
  const stop = `\`berth stop ${guestWord(guest)}\``;
  const removed = await findRemovedImage(deps, guest, domain.uuid);
  if (removed !== undefined)
    return `${removed} was removed, and only the running ${guest} still has that disk; save it with \`virsh blockcopy\`, or give it up with ${stop}`;
  const lack = await findLack(deps, guest, xml);
  return lack && `${guest} could not start again after its shutdown: ${lack}; correct that, or run ${stop} first`;
}

/**
 * Another file may have taken an image's path, and only its header names a data file. So the process is asked too: it
 * locks each image that it writes.
 */
async function findRemovedImage(deps: TaskDependencies, guest: GuestId, uuid: string): Promise<string | undefined> {
  const pid = guestProcess({ guest, uuid })?.pid;
  const open = pid === undefined ? [] : openFiles(pid);
  const locked = pid === undefined ? [] : writableFiles(pid).filter(({ isLocked }) => isLocked);
  const written = open.filter(({ fd }) => locked.some(({ path }) => basename(path) === fd)).map(({ target }) => target);
  const recorded = (deps.startCheck.recordOf(guest)?.disks ?? [])
    .flatMap(({ source, backing }) => (source.type === "network" ? [] : [source.place, ...backing]))
    .filter((place) => place.startsWith("/"));
  const isUnlinked = (path: string) =>
    open.some(({ target }) => target === `${locatePath(path, diskHost())?.local ?? path}${unlinkedSuffix}`);
  const paths = [...recorded, ...written];
  const found = await inspect(deps, paths);
  // NFS and FUSE rename an open file instead of removing it.
  const isRemoved = (path: string, index: number) =>
    found[index]?.status.is === "missing" || isUnlinked(path) || /^\.(?:nfs|fuse_hidden)[\da-f]+$/.test(basename(path));
  return paths.find(isRemoved)?.replace(unlinkedSuffix, "");
}

/** Leaves out the written disks, which the job replaces or has checked. */
async function findLack(deps: TaskDependencies, guest: GuestId, xml: string): Promise<string | undefined> {
  const type = deps.policy.promises.get(guest)?.type;
  const fit = type && (await driverOf(type, deps.config).fit?.open(deps.hypervisors.uriOf(guest)));
  if (fit === undefined) return undefined;
  const needs = fit.requirementsOf(xml, true).filter((need) => judged.includes(need.kind) && !("disk" in need));
  const context = { disks: diskHost(deps.policy.resolveVolume), promisedNetworks: new Set<string>() };
  const [lack] = (await fit.shortfalls(needs, context)).values();
  return lack?.why;
}
