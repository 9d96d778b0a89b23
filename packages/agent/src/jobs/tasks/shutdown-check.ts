/** A running guest outlives the removal of a file or a network. These checks precede a job's shutdown of such a guest. */
import { basename, dirname } from "node:path";
import type { GuestId } from "@berth/claims";
import { writeXml, type XmlElement } from "@berth/domain-xml";
import { driverOf } from "@berth/drivers/driver-table";
import type { Requirement } from "@berth/drivers/host-fit";
import { guestProcess } from "@berth/drivers/libvirt/guest-process";
import { guestWord, isActive } from "@berth/model";
import { diskHost, locatePath, openFiles } from "@berth/storage";
import { inspect, refusal, type TaskDependencies } from "./task-context.ts";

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
 * @param next the definition with which the guest is to start again
 * @throws AgentError if the guest runs here, and its shutdown would free the last copy of an image or leave it off
 */
export async function requireSafeShutdown(deps: TaskDependencies, guest: GuestId, next: XmlElement): Promise<void> {
  const domain = deps.domains.byName.get(guest);
  if (domain === undefined || !isActive(domain.state)) return;
  const stop = `\`berth stop ${guestWord(guest)}\``;
  const removed = await findRemovedImage(deps, guest, domain.uuid);
  if (removed !== undefined)
    throw refusal(
      `${removed} was removed, and only the running ${guest} still has that disk; save it with \`virsh blockcopy\`, or give it up with ${stop}`,
    );
  const lack = await findLack(deps, guest, next);
  if (lack !== undefined)
    throw refusal(`${guest} could not start again after its shutdown: ${lack}; correct that, or run ${stop} first`);
}

/** Another file may have taken the path, so the descriptors of the guest's process are asked too. */
async function findRemovedImage(deps: TaskDependencies, guest: GuestId, uuid: string): Promise<string | undefined> {
  const paths = (deps.startCheck.recordOf(guest)?.disks ?? [])
    .flatMap(({ source, backing }) => (source.type === "network" ? [] : [source.place, ...backing]))
    .filter((place) => place.startsWith("/"));
  const pid = guestProcess({ guest, uuid })?.pid;
  const open = pid === undefined ? [] : openFiles(pid).map(({ target }) => target);
  // NFS and FUSE rename an open file instead of removing it.
  const hidden = open.filter((target) => /^\.(?:nfs|fuse_hidden)[\da-f]+/.test(basename(target))).map(dirname);
  const found = await inspect(deps, paths);
  return paths.find((path, index) => {
    const real = locatePath(path, diskHost())?.local ?? path;
    const isHidden = !open.includes(real) && hidden.includes(dirname(real));
    return found[index]?.status.is === "missing" || open.includes(`${real} (deleted)`) || isHidden;
  });
}

/** Leaves out the written disks, which the job replaces or has checked. */
async function findLack(deps: TaskDependencies, guest: GuestId, next: XmlElement): Promise<string | undefined> {
  const type = deps.policy.promises.get(guest)?.type;
  const fit = type && (await driverOf(type, deps.config).fit?.open(deps.hypervisors.uriOf(guest)));
  if (fit === undefined) return undefined;
  const needs = fit
    .requirementsOf(writeXml(next), true)
    .filter((need) => judged.includes(need.kind) && !("disk" in need));
  const context = { disks: diskHost(deps.policy.resolveVolume), promisedNetworks: new Set<string>() };
  const [lack] = (await fit.shortfalls(needs, context)).values();
  return lack?.why;
}
