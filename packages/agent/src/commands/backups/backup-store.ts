/** This host's access to the backup directory and to the recovery key. */

import type { GuestId, HostId } from "@berth/claims";
import { mapDisks, parseXml, withDomainName, writeXml } from "@berth/domain-xml";
import { firstKey } from "@berth/host-policy/creation-tag";
import { isSharedPath } from "@berth/host-policy/shared-path";
import type { GuestPromise } from "@berth/model";
import { withOwners } from "@berth/records/backups/backup-owners";
import type { Catalog } from "@berth/records/backups/catalog";
import type { BackupChoice } from "@berth/records/backups/restore-rules";
import { laterUserOf } from "@berth/records/identity/displaced-guests";
import type { KnownGuest } from "@berth/records/identity/known-guests";
import { withOwnVariables } from "@berth/records/identity/own-variables";
import { idOf } from "@berth/records/state-record";
import { AgentError } from "@berth/runtime/agent-error";
import type { BackupPlan } from "@berth/runtime/config/backup-plan";
import type { FleetSetting } from "@berth/runtime/config/fleet-settings";
import { BackupDirectory, type FolderProof } from "@berth/storage/backups";
import type { Membership } from "../../core/host-context.ts";
import type { CoverageItem } from "../../status/items/backup-items.ts";
import { FetchedFirmware, type StateSource } from "./fetched-firmware.ts";
import { type FormerState, requireFormerState } from "./former-state.ts";
import {
  type IdentityDependencies,
  knownGuest,
  possibleOwners,
  promisedGuests,
  whyExcluded,
} from "./guest-identity.ts";
import {
  fleetFolder,
  messageKey,
  type RecoveryKey,
  sourceFolder,
  storedRecoveryKey,
  tpmContext,
} from "./recovery-key.ts";
import type { BackupSource } from "./saved-guest.ts";
import { answerSetUpCheck, checkSetUp, type SetUpDependencies } from "./set-up-check.ts";

interface Dependencies extends IdentityDependencies, SetUpDependencies {
  readonly membership: Membership;
}

/** The part of an unfinished job that concerns backups. */
export interface OpenJob {
  readonly id: string;
  readonly command: string;
  readonly guests: readonly GuestId[];
  readonly origin: HostId;
  readonly hasBegun: boolean;
  readonly steps: readonly { readonly task?: { readonly kind: string; readonly source?: StateSource } | undefined }[];
}

/** An operator may take this long between a dry run and the command. */
const loanMs = 3_600_000;

export class BackupStore {
  /** The job services set this. */
  openJobs: () => readonly OpenJob[] = () => [];
  readonly firmware: FetchedFirmware;
  readonly #deps: Dependencies;
  /** The keys that operators have given for restores, by job. They are never stored. */
  readonly #loans = new Map<string, { readonly key: RecoveryKey; readonly source: BackupSource }>();
  #own: BackupDirectory | undefined;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.firmware = new FetchedFirmware(dependencies.home.stateDir, this);
    dependencies.rpc.register({
      checkBackups: (_from, request) => answerSetUpCheck(dependencies, this, request),
      fetchFirmware: async (from, { id, source }) => {
        const job = this.openJobs().find((each) => each.id === id);
        // A host that has not learned of the job cannot ask its origin for the key.
        if (job === undefined || !this.#guestHosts().includes(from))
          throw new AgentError("NOT_AUTHORISED", `${dependencies.home.self} knows no such restore`);
        return this.firmware.fetch(id, source).then(() => ({}));
      },
      formerState: (from, { uuid, job }) => {
        // A witness gets no firmware state.
        if (!this.#guestHosts().includes(from)) throw new AgentError("NOT_AUTHORISED", `${from} runs no guests`);
        return requireFormerState(dependencies.home.stateDir, uuid, job);
      },
      tpmKey: (from, { id, ephemeral }) => ({ key: this.#tpmKey(from, id, ephemeral) }),
    });
  }

  get plan(): BackupPlan | undefined {
    return this.#deps.settings.values.backups;
  }

  /** @throws AgentError REFUSED */
  requirePlan(): BackupPlan {
    if (this.plan !== undefined) return this.plan;
    throw new AgentError("REFUSED", "backups are not set up", {
      remedy: "Run `berth backup setup DIRECTORY --key-file FILE`. A restore can also use --from.",
    });
  }

  /** Returns this fleet's folder, or that of the fleet whose key is given. @throws AgentError REFUSED */
  directory(from?: string, key?: Pick<RecoveryKey, "fleet" | "foundingKey">): BackupDirectory {
    const fleet = key ?? this.#identity();
    const path = from === undefined ? fleetFolder(this.requirePlan().directory, fleet) : sourceFolder(from, fleet);
    if (this.plan === undefined || path !== this.folderIn(this.plan.directory)) return new BackupDirectory(path);
    if (this.#own?.path !== path) this.#own = new BackupDirectory(path, () => this.#proofOf(path));
    return this.#own;
  }

  folderIn(directory: string): string {
    return fleetFolder(directory, this.#identity());
  }

  /** A refused set-up of release 0.5.0 could leave a folder below an empty mount point, where no other host writes. */
  #proofOf(path: string): FolderProof | undefined {
    if (this.plan?.id !== undefined) return { setUp: this.plan.id };
    return isSharedPath(path) || this.#guestHosts().length < 2 ? undefined : { besides: this.#deps.home.self };
  }

  isOwnKey({ foundingKey }: Pick<RecoveryKey, "foundingKey">): boolean {
    return foundingKey === this.#identity().foundingKey;
  }

  /** Undefined unless policy promises the guest. */
  guest(name: GuestId) {
    const promise = promisedGuests(this.#deps).get(name);
    return promise && { promise, identity: knownGuest(this.#deps, promise) };
  }

  recordOf(name: GuestId) {
    return this.#deps.startCheck.recordOf(name);
  }

  /** Undefined until the guest has a record. */
  idOf(name: GuestId): string | undefined {
    const record = this.recordOf(name);
    return record && idOf(record);
  }

  /** Whether a guest that has had this name still has disks, under whichever name. */
  hasEarlierGuest(name: GuestId): boolean {
    return this.#deps.startCheck.guestsNamed(name).some(({ state }) => state !== "deleted");
  }

  /** @param name `NAME/ID`, where any part of the id will do that only one guest of the name has */
  formerGuest(name: string) {
    const [guest, part] = name.split("/");
    if (part === undefined) return undefined;
    const found = this.#deps.startCheck.formerGuests().filter((each) => each.name === guest && each.id.includes(part));
    return found.length === 1 ? found[0] : found.find(({ id }) => id === part);
  }

  /** Returns a guest that has run on a disk of this former guest since. */
  userOfDisks(former: KnownGuest): GuestId | undefined {
    const { records, startCheck } = this.#deps;
    return laterUserOf(
      former,
      records.guests.flatMap((name) => startCheck.guestsNamed(name)),
    )?.name;
  }

  /** Returns the definition with which a former guest would return under a name. */
  returningXml({ state, record }: KnownGuest, name: GuestId): string | undefined {
    const own = record && state === "displaced" ? withOwnVariables(this.#deps.records, record, name) : record;
    const parse = parseXml(own?.xml ?? "");
    if (!parse.ok) return undefined;
    // A guest that is off loses a detached disk only at its next start.
    const detached = own?.disks.filter(({ source }) => own.extension?.detached?.includes(source.place)) ?? [];
    const kept = mapDisks(parse.root, (disk, target) => (detached.some((each) => each.target === target) ? [] : disk));
    return withDomainName(writeXml(kept), name);
  }

  /** Reads the folder of one UUID, and says whose each backup is. */
  async catalog(uuid: string, directory = this.directory()): Promise<Catalog> {
    return withOwners(await directory.catalog(uuid), (each) => possibleOwners(this.#deps, each));
  }

  /** Reads one folder at a time, because all of them may not fit into memory. */
  async *catalogs(directory = this.directory()): AsyncGenerator<Catalog> {
    for (const uuid of (await directory.stamps()).keys()) yield await this.catalog(uuid, directory);
  }

  /** Reads the folders of all guests that have or have had a name. */
  async catalogOf(guest: GuestId, directory = this.directory()): Promise<Catalog> {
    const known = [this.guest(guest)?.identity, ...this.#deps.startCheck.guestsNamed(guest)];
    const likely = [...known.flatMap((each) => each?.uuid ?? []), ...(await directory.uuidsMentioning(guest, true))];
    const uuids = new Set(likely.length > 0 ? likely : await directory.uuidsMentioning(guest, false));
    const all: Catalog[] = [];
    for (const uuid of uuids) all.push(await this.catalog(uuid, directory));
    return {
      backups: all.flatMap(({ backups }) => backups),
      unreadable: all.flatMap(({ unreadable }) => unreadable),
      unfinished: all.flatMap(({ unfinished }) => unfinished),
    };
  }

  /** Says what is known of a name when its backups are chosen. */
  choice(guest: GuestId): BackupChoice {
    const promised = [...promisedGuests(this.#deps).values()];
    return {
      guest,
      identity: this.guest(guest)?.identity,
      earlierIds: this.#deps.startCheck.guestsNamed(guest).map(({ id }) => id),
      presentIds: new Set(promised.map((each) => knownGuest(this.#deps, each)?.id)),
    };
  }

  /** Whether nothing is recorded under the name, not even an earlier guest. */
  isUnrecorded(name: GuestId): boolean {
    return this.#deps.records.get(name) === undefined;
  }

  /** The guests with the highest priority come first. */
  coverage(): readonly CoverageItem[] {
    const priorityOf = ({ placement }: GuestPromise) => placement?.priority ?? 50;
    return [...promisedGuests(this.#deps).values()]
      .sort((a, b) => priorityOf(b) - priorityOf(a))
      .map((promise) => ({
        guest: promise.name,
        id: knownGuest(this.#deps, promise)?.id ?? promise.id ?? null,
        excluded: whyExcluded(promise, knownGuest(this.#deps, promise)) ?? null,
      }));
  }

  /** Returns the promised guest that has this UUID. */
  nameOf(uuid: string): GuestId | undefined {
    return [...promisedGuests(this.#deps).values()].find((each) => knownGuest(this.#deps, each)?.uuid === uuid)?.name;
  }

  /** Lets a restore open its backup's TPM state. @throws AgentError REFUSED without the key that it was sealed to */
  lend(jobId: string, source: BackupSource, publicKey: string, given: RecoveryKey | undefined): void {
    const { home } = this.#deps;
    const key = given ?? storedRecoveryKey(home.stateDir);
    if (key?.publicKey !== publicKey)
      throw new AgentError("REFUSED", `the backup has TPM state, and ${home.self} lacks the recovery key for it`, {
        remedy: "Name the key file of `berth backup setup` with --key-file.",
      });
    this.#loans.set(jobId, { key, source });
    const expire = () => {
      if (this.openJobs().some(({ id }) => id === jobId)) setTimeout(expire, loanMs).unref();
      else this.#loans.delete(jobId);
    };
    setTimeout(expire, loanMs).unref();
  }

  async tpmKey(jobId: string, ephemeral: string): Promise<string> {
    const { origin = this.#deps.home.self } = this.openJobs().find(({ id }) => id === jobId) ?? {};
    return (await this.#deps.rpc.call(origin, "tpmKey", { id: jobId, ephemeral })).key;
  }

  formerState(source: Exclude<StateSource, BackupSource>): Promise<FormerState> {
    return this.#deps.rpc.call(source.host, "formerState", source);
  }

  /** @throws AgentError REFUSED unless the hosts could make the backups that the setting plans */
  check(setting: FleetSetting, anyway: boolean): Promise<readonly string[]> {
    return checkSetUp(this.#deps, this, { setting, anyway, hosts: this.#guestHosts() });
  }

  /** Lets the other hosts finish a restore by themselves. One that cannot fetch the state now does so when it needs it. */
  async spreadFirmware(id: string, source: StateSource, hosts: readonly HostId[]): Promise<void> {
    await Promise.allSettled(hosts.map((host) => this.#deps.rpc.call(host, "fetchFirmware", { id, source })));
  }

  #tpmKey(from: HostId, id: string, ephemeral: string): string {
    const { home } = this.#deps;
    const job = this.openJobs().find((each) => each.id === id && each.origin === home.self);
    const loan = this.#loans.get(id);
    const source = loan?.source ?? job?.steps.find(({ task }) => task?.source)?.task?.source;
    const key = source && (loan?.key ?? storedRecoveryKey(home.stateDir));
    // A witness gets no firmware state.
    if (source === undefined || "job" in source || key === undefined || !this.#guestHosts().includes(from))
      throw new AgentError("NOT_AUTHORISED", `${home.self} no longer has the recovery key for this restore`);
    return messageKey(key, ephemeral, tpmContext(source));
  }

  #identity() {
    const { members } = this.#deps.membership;
    return { fleet: members.fleet, foundingKey: firstKey(members) };
  }

  #guestHosts(): readonly HostId[] {
    return this.#deps.membership.members.members.flatMap(({ hostId, hypervisor, role }) =>
      hypervisor && role !== "observer" ? hostId : [],
    );
  }
}
