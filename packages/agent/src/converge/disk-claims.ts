/** Asks the ownership protocol whether a guest may get a further disk, and supplies what the state records show. */

import { setTimeout as delay } from "node:timers/promises";
import type { DiskRequest, DiskResponse, GuestId, GuestView } from "@berth/claims";
import { type GuestDisk, volumeNameIn, writeInline } from "@berth/domain-xml";
import { effectiveDefinition } from "@berth/host-policy/effective-definition";
import { definedDisks, isAttached, isDefined, isReleased, type WantedDisk } from "@berth/records/disk-users";
import { type FoundDisk, isSameImage, sourceAt } from "@berth/records/disks";
import type { StartCheck } from "@berth/records/start/start-check";
import { isNewDisk } from "@berth/records/written-disks";
import { reasonOf } from "@berth/runtime/agent-error";
import type { Pool } from "@berth/runtime/config/pool";
import { mapInSlices } from "@berth/runtime/process/time-slices";
import {
  claimKey,
  classifyDisk,
  type DiskSource,
  diskHost,
  type InspectedDisk as InspectedPath,
  inspectDisks,
  realPath,
} from "@berth/storage";
import type { Volumes } from "@berth/storage/volumes";
import type { HostContext } from "../core/host-context.ts";
import type { ProtocolLoop } from "../core/protocol-loop.ts";
import { promiseOf } from "../core/tasks.ts";
import type { HostHypervisors } from "../guests/host-hypervisors.ts";
import type { DiskAccess } from "../storage/disk-access.ts";
import type { StateRecordStore } from "../storage/records/state-record-store.ts";
import type { StateRecorder } from "../storage/records/state-recorder.ts";
import { localUse, matchesDisk } from "./local-writers.ts";

export interface DiskClaimsDependencies extends Pick<HostContext, "config" | "policy"> {
  readonly home: Pick<HostContext["home"], "self">;
  readonly ownership: Pick<HostContext["ownership"], "guest">;
  readonly protocol: Pick<ProtocolLoop, "handle">;
  readonly hypervisors: Pick<HostHypervisors, "of" | "hasMemory">;
  readonly records: Pick<StateRecordStore, "get" | "guests">;
  readonly startCheck: Pick<StartCheck, "addedDiskObstacle">;
  readonly recorder: Pick<StateRecorder, "request" | "onPolicyApplied">;
  readonly diskAccess: Pick<DiskAccess, "holderOf" | "use">;
  readonly pools: {
    volumeAt(disk: DiskSource): { readonly pool: Pool; readonly name: string } | undefined;
    volumes(pool: Pool): Volumes;
  };
}

interface InspectedDisk extends WantedDisk {
  readonly fingerprint: InspectedPath;
  readonly identity: string | undefined;
}

/** How long a convergence run waits for a record or a ballot. The next run tries again. */
const timeoutMs = 5_000;
const pollMs = 50;

export class DiskClaims {
  readonly #deps: DiskClaimsDependencies;
  #requests = 0;

  constructor(dependencies: DiskClaimsDependencies) {
    this.#deps = dependencies;
  }

  /** Checks and claims a disk that is in a running guest's definition. Returns why it must not be attached yet. */
  async beforeAttach(guest: GuestId, disk: GuestDisk, xml: string): Promise<string | undefined> {
    const { hypervisors, recorder, records, startCheck } = this.#deps;
    if (!hypervisors.hasMemory(guest)) return undefined;
    const unfit = await promiseOf(startCheck.addedDiskObstacle(guest, xml));
    if (unfit !== undefined)
      return unfit.isUnknown
        ? unfit.why
        : `${unfit.why}; remove that disk from the policy, or the guest cannot start again`;
    if (!disk.exclusive) return undefined;
    const wanted = await this.#inspect(disk);
    // Without this record, another host would take the disk for one that the guest has released.
    recorder.request(guest);
    const record = await poll(() => [records.get(guest)].find((held) => held && isDefined(held, wanted)));
    if (record === undefined) return "the guest's new definition is not recorded yet";
    return (
      (await this.#claim(guest, wanted, record)) ??
      (await this.#claimLinkTarget(guest, disk, record)) ??
      this.#promote(guest, disk.place)
    );
  }

  /** A mirrored volume is demoted after a detach. No record covers its replicas then, so both must be in sync. */
  async #promote(guest: GuestId, place: string): Promise<string | undefined> {
    const { pools, diskAccess } = this.#deps;
    const volume =
      volumeNameIn(place) === undefined ? undefined : pools.volumeAt({ type: "block", place, servers: [] });
    if (volume === undefined || diskAccess.holderOf(place) === guest) return undefined;
    const volumes = pools.volumes(volume.pool);
    const xml = `<domain><devices>${writeInline(volumes.disk(volume.name))}</devices></domain>`;
    return (
      volumes.mirror?.whyNotInSync(volume.name) ??
      diskAccess.use(guest, "start", (acquire) => acquire(xml)).then(() => undefined, reasonOf)
    );
  }

  /**
   * Claims the disks that policy has added since a guest last ran, because a restart keeps the guest's claim, and the
   * targets of new disks that are links. Returns why the guest must not start.
   *
   * @param xml the definition, if convergence has just changed it
   */
  async beforeStart(guest: GuestId, xml: string | undefined): Promise<string | undefined> {
    const { hypervisors, records } = this.#deps;
    const record = records.get(guest);
    if (!hypervisors.hasMemory(guest)) return undefined;
    const fresh = this.#promisedDisks(guest).filter(({ place }) => isNewDisk(record, place));
    const added = fresh.filter(
      ({ place }) =>
        record?.disks.every(({ source }) => source.place !== place) &&
        definedDisks(xml ?? record.xml).some((disk) => disk.place === place),
    );
    for (const disk of added) {
      const wanted = await this.#inspect(disk);
      const local = await localUse(await hypervisors.of(guest), guest, wanted.isAt);
      const obstacle = local.obstacle ?? (await this.#claim(guest, wanted));
      if (obstacle !== undefined) return `it waits for ${disk.place}: ${obstacle}`;
    }
    for (const disk of fresh) {
      const obstacle = await this.#claimLinkTarget(guest, disk);
      if (obstacle !== undefined) return `it waits for ${disk.place}: ${obstacle}`;
    }
    return undefined;
  }

  /**
   * Claims the file to which a link on a share leads. A guest's own claim names only the link, because it is computed
   * without touching the share. Once the guest has run, its record keeps others from getting the file by another path.
   */
  async #claimLinkTarget(guest: GuestId, disk: GuestDisk, announcedIn?: DiskRequest["announcedIn"]) {
    const host = diskHost(this.#deps.policy.resolveVolume);
    const { backend, location, identity } = classifyDisk(disk, host);
    if (!backend.shared || location.file === undefined) return undefined;
    const [place, named] = await Promise.all([realPath(location.file.local, host), this.#inspect(disk)]);
    const { status } = named.fingerprint;
    if (status.is === "missing" || status.is === "denied") return undefined;
    if (place === undefined || status.is === "unknown") return "its storage does not respond";
    const target = { ...disk, ...sourceAt(place) };
    const real = classifyDisk(target, host);
    // Hard links have only the inode in common.
    const file = (status.links ?? 1) > 1 && claimKey(`inode ${real.location.file?.mount.source} ${status.inode}`);
    for (const key of [real.identity, file || identity].filter((each) => each !== identity)) {
      const obstacle = await this.#claim(guest, { ...(await this.#inspect(target)), identity: key }, announcedIn);
      if (obstacle !== undefined) return obstacle;
    }
    return undefined;
  }

  /** Lets unclaimed guests take the disks that running guests have released. */
  async reportReleases(guests: readonly GuestView[]): Promise<void> {
    const { policy, protocol } = this.#deps;
    for (const { guest, takenDisks = [] } of guests)
      for (const { identity, heldBy } of takenDisks) {
        const host = diskHost(policy.resolveVolume);
        const disk = this.#promisedDisks(guest).find((each) => classifyDisk(each, host).identity === identity);
        const record = disk && (await this.#releaseBy(heldBy, await this.#inspect(disk)));
        if (record !== undefined) protocol.handle({ kind: "disk-released", guest, identity, record });
      }
  }

  async #inspect(disk: GuestDisk): Promise<InspectedDisk> {
    const host = diskHost(this.#deps.policy.resolveVolume);
    const [found] = await inspectDisks([disk], host, this.#deps.home.self);
    return {
      fingerprint: found as InspectedPath,
      identity: classifyDisk(disk, host).identity,
      isAt: matchesDisk(disk, host),
    };
  }

  async #claim(guest: GuestId, wanted: InspectedDisk, announcedIn?: DiskRequest["announcedIn"]) {
    const { records } = this.#deps;
    const users = await mapInSlices(records.guests, (other) => {
      const record = records.get(other);
      return other !== guest && record !== undefined && isAttached(record, wanted) ? [other] : [];
    });
    const request = { identity: wanted.identity, users: users.flat(), announcedIn };
    const { obstacle, heldBy } = await this.#request(guest, request);
    const releasedIn = heldBy === undefined ? undefined : await this.#releaseBy(heldBy, wanted);
    return releasedIn === undefined ? obstacle : (await this.#request(guest, { ...request, releasedIn })).obstacle;
  }

  /** A guest whose promise names the disk may be starting with it, which no record shows yet. */
  async #releaseBy(holder: GuestId, wanted: InspectedDisk): Promise<DiskRequest["releasedIn"]> {
    const { records, policy, home } = this.#deps;
    const [record, promised] = [records.get(holder), this.#promisedDisks(holder)];
    if (record === undefined || !isReleased(record, wanted) || promised.some(wanted.isAt)) return undefined;
    if (!wanted.fingerprint.shared || wanted.fingerprint.mount === undefined) return record;
    // The holder may have the disk through a link on the share.
    const sources = [
      ...record.disks.flatMap(({ source, backing }) => [source, ...backing.map(sourceAt)]),
      ...definedDisks(record.xml).filter(({ exclusive }) => exclusive),
      ...promised,
    ].filter(({ type, place }) => type === "volume" || (type === "file" && place.startsWith("/")));
    const found = await inspectDisks(sources, diskHost(policy.resolveVolume), home.self);
    const mayBeWanted = (each: FoundDisk) =>
      isSameImage(each, wanted.fingerprint) || (each.status.is === "unknown" && each.path !== undefined);
    return found.some(mayBeWanted) ? undefined : record;
  }

  async #request(guest: GuestId, request: Omit<DiskRequest, "id">): Promise<DiskResponse> {
    const { ownership, protocol } = this.#deps;
    const id = ++this.#requests;
    const response = await poll(() => {
      const latest = ownership.guest(guest)?.diskResponse;
      if (latest?.id === id) return latest;
      protocol.handle({ kind: "disk-request", guest, request: { ...request, id } });
      return undefined;
    });
    return response ?? { id, obstacle: "the voters have not confirmed yet that no other guest uses the disk" };
  }

  #promisedDisks(guest: GuestId): readonly GuestDisk[] {
    const { policy, config } = this.#deps;
    const promise = policy.promises.get(guest);
    const disks = promise === undefined ? [] : effectiveDefinition(promise, { volumeDir: config.volumeDir }).disks;
    return disks.filter(({ exclusive }) => exclusive);
  }
}

async function poll<Result>(probe: () => Result | undefined): Promise<Result | undefined> {
  const deadlineMs = performance.now() + timeoutMs;
  for (;;) {
    const result = probe();
    if (result !== undefined || performance.now() >= deadlineMs) return result;
    await delay(pollMs);
  }
}
