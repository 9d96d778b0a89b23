import { existsSync } from "node:fs";
import type { GuestId } from "@berth/claims";
import { withFollowedPolicy } from "@berth/host-policy/rollout/followed-policy";
import { type FoundDisk, fingerprintOf, isSameDisk, isSameImage, sourceAt } from "@berth/records/disks";
import type { KnownGuest } from "@berth/records/identity/known-guests";
import { AgentError, conditionOf, reasonOf } from "@berth/runtime/agent-error";
import { backingChain, type DiskSource, diskHost } from "@berth/storage";
import { writtenPaths } from "../../converge/new-guest-policy.ts";
import { promiseOf } from "../../core/tasks.ts";
import type { KnownImage } from "../../guests/guest-calls.ts";
import { statedSources } from "./stated-sources.ts";
import { guestHosts, inspect, refusal, type TaskDependencies } from "./task-context.ts";

/** libvirtd serves five calls of a connection at once, and the agent's other calls must not wait behind these. */
const domainsPerBatch = 4;

interface Use {
  readonly guest: string;
  readonly source: DiskSource;
}

/**
 * Returns another guest that uses each of these images, if there is one. @throws AgentError unless every host answers
 */
export async function fleetImageUsers(
  deps: TaskDependencies,
  except: GuestId | undefined,
  disks: readonly (DiskSource | string)[],
  hosts = guestHosts(deps),
): Promise<ReadonlyMap<string, string>> {
  const paths = disks.map((disk) => (typeof disk === "string" ? disk : disk.place));
  if (paths.length === 0) return new Map();
  const images = (await inspect(deps, disks)).map((found, index) => ({
    ...fingerprintOf(found),
    path: wirePath(paths[index] as string),
  }));
  const subject = except === undefined ? paths.join(", ") : `the images of ${except}`;
  const ask = (host: string) =>
    deps.rpc.call(host, "imageUsers", { except, images }).catch((error: unknown) => {
      throw new AgentError(
        "OPERATION_INVALID",
        `a guest on ${host} might use ${subject}, and ${reasonOf(error)}; try again when every host answers`,
        { condition: conditionOf(error) },
      );
    });
  const answers = await Promise.all(hosts.map(ask));
  const places = new Map(paths.map((path) => [wirePath(path), path]));
  return new Map(
    answers.flatMap(({ items }) => items.map(({ path, guest }) => [places.get(path) ?? path, guest] as const)),
  );
}

/** The call carries only absolute paths, and the name of a Ceph image is none. */
function wirePath(place: string): string {
  return place.startsWith("/") ? place : `//${place}`;
}

/** Looks at every domain of this host with its snapshots, whether promised or not, and at all records and promises. */
export async function localImageUsers(
  deps: TaskDependencies,
  except: GuestId | undefined,
  images: readonly KnownImage[],
) {
  const distinct = (uses: readonly Use[]) => [
    ...new Map(uses.filter(({ guest }) => guest !== except).map((use) => [use.source.place, use])).values(),
  ];
  const others = otherGuests(deps, except);
  const recorded = [...others.flatMap(recordedUses), ...(await formerUses(deps, others))];
  const stated = distinct([...(await definedUses(deps)), ...promisedUses(deps)]);
  // A record lists the backing images of its disks. Those of other images are only in their headers.
  const hasChain = new Set(
    deps.records.guests.flatMap((guest) =>
      guest === except ? [] : (deps.records.get(guest)?.disks.map(({ source }) => source.place) ?? []),
    ),
  );
  const below = await backingUses(
    deps,
    stated.filter(({ source }) => !hasChain.has(source.place)),
  );
  const uses = distinct([...recorded, ...stated, ...below]);
  const found = await inspect(
    deps,
    uses.map(({ source }) => source),
  );
  // On a share, an image's ids name its path. Only its file on this host shows which other paths lead to it.
  const inodes = new Set(found.flatMap(({ inode }) => inode ?? []));
  const linked = images.filter(({ inode }) => inodes.has(inode ?? ""));
  const files = await inspect(
    deps,
    linked.map(({ path }) => path),
  );
  return images.flatMap((image) => {
    const file = files[linked.indexOf(image)];
    const isUsedAt = (here: FoundDisk, index: number) =>
      [here.path, wirePath(uses[index]?.source.place ?? "")].includes(image.path) ||
      isSameDisk(image, here) ||
      (file !== undefined && isSameDisk(image, file) && isSameImage(file, here));
    const use = uses[found.findIndex(isUsedAt)];
    return use === undefined ? [] : { path: image.path, guest: use.guest };
  });
}

async function definedUses(deps: TaskDependencies): Promise<readonly Use[]> {
  const { domains, hypervisors } = deps;
  if (!domains.isReachable) throw refusal("its hypervisor does not respond");
  const guests = [...domains.byName.keys()].filter((name) => hypervisors.hasMemory(name));
  const uses: Use[] = [];
  while (guests.length > 0) {
    const batch = guests.splice(0, domainsPerBatch);
    uses.push(...(await Promise.all(batch.map((guest) => domainUses(deps, guest)))).flat());
  }
  return uses;
}

async function domainUses({ hypervisors }: TaskDependencies, guest: GuestId): Promise<readonly Use[]> {
  const hypervisor = await hypervisors.of(guest);
  const uses: Use[] = [];
  for (const view of ["active", "inactive"] as const) {
    const { texts, refused } = await hypervisor.domainXml([guest], view, { fresh: new Set([guest]) });
    if (refused.size > 0) throw refusal(`the definition of ${guest} cannot be read: ${refused.get(guest)}`);
    uses.push(...usesIn(guest, texts.get(guest)));
  }
  const { histories } = hypervisor;
  for (const xml of histories?.documents((await histories.read(guest))?.packed ?? "").values() ?? [])
    uses.push(...usesIn(guest, xml));
  return uses;
}

/** A record under a former name of the excepted guest has its id. A displaced guest may return to its disks. */
function otherGuests({ records, startCheck, backups }: TaskDependencies, except = ""): readonly KnownGuest[] {
  const ownId = backups.formerGuest(except)?.id ?? backups.idOf(except);
  const known = records.guests.flatMap((name) => startCheck.guestsNamed(name).filter((each) => each.name === name));
  return known.filter(({ id, state }) => state !== "deleted" && id !== ownId);
}

const titleOf = ({ name, state }: KnownGuest) => (state === "displaced" ? `an earlier guest named ${name}` : name);

function recordedUses(known: KnownGuest): readonly Use[] {
  const [{ state, record, disks }, guest] = [known, titleOf(known)];
  if (record === undefined) return disks.map((place) => ({ guest, source: sourceAt(place) }));
  const sources = record.disks.flatMap(({ source, backing }) => [source, ...backing.map(sourceAt)]);
  // A displaced guest's local firmware state returns from its record.
  const copied = state === "displaced" ? record.firmware.flatMap(({ path, shared }) => (shared ? [] : path)) : [];
  const stated = usesIn(guest, record.xml).filter(({ source }) => !copied.includes(source.place));
  return [...stated, ...sources.map((source) => ({ guest, source }))];
}

/** The backing images of the disks that were kept after a restore, a move or a detach. */
async function formerUses({ startCheck }: TaskDependencies, guests: readonly KnownGuest[]): Promise<readonly Use[]> {
  const uses = guests.flatMap((known) => {
    const { record } = known;
    if (record?.extension?.formerBases === undefined) return [];
    return [...new Set(Object.values(record.extension.formerBases).flat())].map(async (base) => {
      const overlay = await promiseOf(startCheck.formerOverlayOn(record, base));
      return overlay ? [{ guest: `the former disk ${overlay.path} of ${titleOf(known)}`, source: sourceAt(base) }] : [];
    });
  });
  return (await Promise.all(uses)).flat();
}

function promisedUses({ policy: { inForce }, config }: TaskDependencies): readonly Use[] {
  // A new fleet has no policy yet, and so promises nothing.
  if (inForce.generation === 0 && inForce.bad && existsSync(withFollowedPolicy(config).policyPath))
    throw refusal("its policy cannot be loaded");
  return [...inForce.promises, ...inForce.guarded].flatMap((promise) => {
    if (promise.kind !== "guest") return [];
    const { name: guest, resources, devices = [] } = promise;
    const paths = [resources.baseline ?? "", ...writtenPaths(promise, config.volumeDir)].filter((path) =>
      path.startsWith("/"),
    );
    const xml = resources.spec?.xml ?? `<domain><devices>${devices.join("")}</devices></domain>`;
    return [...usesIn(guest, xml), ...paths.map((path) => ({ guest, source: sourceAt(path) }))];
  });
}

async function backingUses(deps: TaskDependencies, uses: readonly Use[]): Promise<readonly Use[]> {
  const found = await inspect(
    deps,
    uses.map(({ source }) => source),
  );
  const below: Use[] = [];
  for (const [index, { guest }] of uses.entries()) {
    const { path, stamp, status } = found[index] ?? {};
    if (path === undefined || (stamp === undefined && status?.is !== "denied")) continue;
    // Another job may just have replaced the file, as a restore does. It is then absent for a moment.
    const chain = (await chainBelow(deps, path)) ?? (await chainBelow(deps, path));
    if (chain === undefined) throw refusal(`the image ${path} of ${guest} cannot be read`);
    below.push(...chain.map((each) => ({ guest, source: sourceAt(each) })));
  }
  return below;
}

/** Undefined if the image exists and cannot be read. The merge of another job may just have deleted it. */
async function chainBelow(deps: TaskDependencies, path: string): Promise<readonly string[] | undefined> {
  const chain = await backingChain(path, diskHost(deps.policy.resolveVolume));
  return chain ?? ((await inspect(deps, [path]))[0]?.status.is === "missing" ? [] : undefined);
}

function usesIn(guest: string, xml = ""): readonly Use[] {
  return statedSources(xml).map((source) => ({ guest, source }));
}
