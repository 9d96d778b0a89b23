/** A running guest outlives the removal of a file or a network. These checks precede a job's shutdown of such a guest. */
import type { GuestId } from "@berth/claims";
import { describeSource, disksByTarget, readDisk, writeXml, type XmlElement } from "@berth/domain-xml";
import { driverOf } from "@berth/drivers/driver-table";
import type { Requirement } from "@berth/drivers/host-fit";
import { guestWord, isActive } from "@berth/model";
import { diskHost } from "@berth/storage";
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

/** @throws AgentError if the guest runs here, and this host lacks something other than a disk that `definition` needs */
export async function requireRestartable(
  deps: TaskDependencies,
  guest: GuestId,
  definition: XmlElement,
): Promise<void> {
  const type = deps.policy.promises.get(guest)?.type;
  if (type === undefined || !runsHere(deps, guest)) return;
  const fit = await driverOf(type, deps.config).fit?.open(deps.hypervisors.uriOf(guest));
  const needs = (fit?.requirementsOf(writeXml(definition), true) ?? []).filter(
    (need) => judged.includes(need.kind) && !("disk" in need),
  );
  const context = { disks: diskHost(deps.policy.resolveVolume), promisedNetworks: new Set<string>() };
  const [lack] = (await fit?.shortfalls(needs, context))?.values() ?? [];
  if (lack !== undefined)
    throw refusal(
      `${guest} could not start again after its shutdown: ${lack.why}; correct that, or stop the guest first`,
    );
}

/**
 * Says what becomes of the disks that a restore replaces.
 * @throws AgentError if the guest runs on a file that was removed, because its shutdown would free the data
 */
export async function describeOldDisks(
  deps: TaskDependencies,
  guest: GuestId,
  present: XmlElement,
  replaced: ReadonlyMap<string, unknown>,
): Promise<readonly string[]> {
  const sentences: string[] = [];
  for (const [target, disk] of disksByTarget(present)) {
    if (!replaced.has(target)) continue;
    const [name, source] = [describeSource(disk), readDisk(disk)];
    const [here] = source?.type === "file" ? await inspect(deps, [source]).catch(() => []) : [];
    const recorded = deps.startCheck.recordOf(guest)?.disks.find((each) => each.source.place === source?.place);
    const isMissing = here?.status.is === "missing";
    const isReplaced = here?.inode !== undefined && here.inode !== (recorded?.inode ?? here.inode);
    if ((isMissing || isReplaced) && runsHere(deps, guest))
      throw refusal(
        `${name} was removed, and only the running ${guest} still has that disk; save it with \`virsh blockcopy\`, or give it up with \`berth stop ${guestWord(guest)}\``,
      );
    sentences.push(
      `The old disk ${name} is ${isMissing ? `missing on ${deps.home.self}` : "kept until you delete it"}.`,
    );
  }
  return sentences;
}

function runsHere({ domains }: TaskDependencies, guest: GuestId): boolean {
  const domain = domains.byName.get(guest);
  return domain !== undefined && isActive(domain.state);
}
