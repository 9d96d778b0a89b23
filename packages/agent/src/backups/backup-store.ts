/** This host's access to the backup directory and to the recovery key. */
import { randomUUID } from "node:crypto";
import type { GuestId, HostId } from "@berth/claims";
import type { GuestPromise } from "@berth/model";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { BackupPlan } from "@berth/runtime/config/backup-plan";
import { type FleetSetting, fleetValues } from "@berth/runtime/config/fleet-settings";
import { BackupDirectory } from "@berth/storage/backups";
import type { HostContext, Membership } from "../core/host-context.ts";
import type { Rpc } from "../core/rpc.ts";
import { firstKey } from "../policy/creation-tag.ts";
import type { SettingsService } from "../settings/settings-service.ts";
import type { CoverageItem } from "../status/items/backup-items.ts";
import type { backupCalls } from "./backup-calls.ts";
import { type IdentityDependencies, knownGuest, promisedGuests, whyExcluded } from "./guest-identity.ts";
import { fleetFolder, messageKey, type RecoveryKey, type SealContext, storedRecoveryKey } from "./recovery-key.ts";

interface Dependencies extends IdentityDependencies, Pick<HostContext, "home"> {
  readonly membership: Membership;
  readonly settings: Pick<SettingsService, "values" | "requireAuthentic">;
  readonly jobRpc: Pick<Rpc<typeof backupCalls, "job-call", "job-answer">, "call" | "register">;
}

/** The part of an unfinished job that concerns backups. */
export interface OpenJob {
  readonly id: string;
  readonly command: string;
  readonly guests: readonly GuestId[];
  readonly origin: HostId;
  readonly steps: readonly { readonly task?: { readonly kind: string; readonly source?: BackupSource } | undefined }[];
}

/** Names one backup. `root` is the folder of its fleet. */
export interface BackupSource {
  readonly root: string;
  readonly uuid: string;
  readonly name: string;
}

/** An operator may take this long between a dry run and the command. */
const loanMs = 3_600_000;

export class BackupStore {
  /** The job services set this. */
  openJobs: () => readonly OpenJob[] = () => [];
  readonly #deps: Dependencies;
  /** The keys that operators have given for restores, by job. They are never stored. */
  readonly #loans = new Map<string, { readonly key: RecoveryKey; readonly source: BackupSource }>();
  #own: BackupDirectory | undefined;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    dependencies.jobRpc.register({
      checkBackups: (_from, request) => this.#checkHere(request).then(() => ({})),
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
    const path = fleetFolder(from ?? this.requirePlan().directory, key ?? this.#identity());
    if (from !== undefined || key !== undefined) return new BackupDirectory(path);
    if (this.#own?.path !== path) this.#own = new BackupDirectory(path);
    return this.#own;
  }

  isOwnKey({ foundingKey }: Pick<RecoveryKey, "foundingKey">): boolean {
    return foundingKey === this.#identity().foundingKey;
  }

  /** Undefined unless policy promises the guest. */
  guest(name: GuestId) {
    const promise = promisedGuests(this.#deps).get(name);
    return promise && { promise, identity: knownGuest(this.#deps, promise) };
  }

  /** The guests with the highest priority come first. */
  coverage(): readonly CoverageItem[] {
    const priorityOf = ({ placement }: GuestPromise) => placement?.priority ?? 50;
    return [...promisedGuests(this.#deps).values()]
      .sort((a, b) => priorityOf(b) - priorityOf(a))
      .map((promise) => ({
        guest: promise.name,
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
    return (await this.#deps.jobRpc.call(origin, "tpmKey", { id: jobId, ephemeral })).key;
  }

  /** Creates the fleet's folder, and has every host that runs guests write to it. @throws AgentError REFUSED */
  async check(setting: FleetSetting, anyway: boolean): Promise<void> {
    const stamp = randomUUID();
    const ask = (host: HostId, action: "prepare" | "read" | "abandon") =>
      this.#deps.jobRpc.call(host, "checkBackups", { setting, stamp, action }).then(
        () => [],
        (error: unknown) => [`On ${host}: ${reasonOf(error)}.`],
      );
    const hosts = this.#guestHosts();
    const [first = this.#deps.home.self] = hosts.includes(this.#deps.home.self) ? [] : hosts;
    const unprepared = await ask(first, "prepare");
    const problems = unprepared[0] ? unprepared : (await Promise.all(hosts.map((host) => ask(host, "read")))).flat();
    if (unprepared.length === 0 && (problems.length === 0 || anyway)) return;
    await ask(first, "abandon");
    throw new AgentError("REFUSED", "not every host can write to that directory, so nothing was set up", {
      remedy: `${problems.join(" ")} Mount the same storage there on every host that runs guests.`,
    });
  }

  async #checkHere({ setting, stamp, action }: { setting: FleetSetting; stamp: string; action: string }) {
    this.#deps.settings.requireAuthentic(setting);
    const { backups: plan } = fleetValues([setting]);
    if (plan === undefined) throw new AgentError("OPERATION_INVALID", "its release cannot read that setting");
    const directory = this.directory(plan.directory);
    if (action === "prepare") return directory.prepare(stamp);
    if (action === "abandon") return plan.directory === this.plan?.directory ? undefined : directory.removeIfEmpty();
    if ((await directory.readStamp()) !== stamp)
      throw new AgentError("OPERATION_FAILED", `${plan.directory} is another directory than on the other hosts`);
  }

  #tpmKey(from: HostId, id: string, ephemeral: string): string {
    const { home } = this.#deps;
    const job = this.openJobs().find((each) => each.id === id && each.origin === home.self);
    const loan = this.#loans.get(id);
    const source = loan?.source ?? job?.steps.find(({ task }) => task?.source)?.task?.source;
    const key = source && (loan?.key ?? storedRecoveryKey(home.stateDir));
    // A witness gets no firmware state.
    if (source === undefined || key === undefined || !this.#guestHosts().includes(from))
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

export function tpmContext({ uuid, name }: Pick<BackupSource, "uuid" | "name">): SealContext {
  return ["tpm", uuid, name];
}
