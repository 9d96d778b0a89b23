import { existsSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import type { PromisedGuest } from "@berth/claims";
import type { GuestDisk, Identified } from "@berth/domain-xml";
import { poolVolumes } from "@berth/drivers/driver-table";
import { fleetFindingCodes, fleetFindings } from "@berth/fleet/membership/fleet-findings";
import { writePromisedGuests } from "@berth/fleet/store/promised-guests-file";
import { changedGuests } from "@berth/host-policy/changed-guests";
import { currentCreationTag } from "@berth/host-policy/current-creation-tag";
import { type CheckedDisks, DiskIndex } from "@berth/host-policy/disk-index";
import { type DefinitionSources, effectiveDefinition } from "@berth/host-policy/effective-definition";
import { identityFindingCodes, identityFindings } from "@berth/host-policy/identity-findings";
import { type PolicyInForce, policyProblem } from "@berth/host-policy/policy-in-force";
import type { PolicyLoad } from "@berth/host-policy/policy-load-types";
import { poolFacts } from "@berth/host-policy/pool-facts";
import { promisedDefinition } from "@berth/host-policy/promised-definition";
import { promisedGuests } from "@berth/host-policy/promised-guests";
import { type StartResourcesContext, startResources } from "@berth/host-policy/start-resources";
import { storageFindingCodes, storageFindings } from "@berth/host-policy/storage-findings";
import { originalOf } from "@berth/host-policy/unchanged-promises";
import { type Diagnostic, formatPosition, hypervisorOf } from "@berth/model";
import type { RebuildKeeper } from "@berth/records/rebuild/rebuild-keeper";
import { withPoolClaims } from "@berth/records/start/pool-claims";
import type { StartCheck } from "@berth/records/start/start-check";
import { reasonOf } from "@berth/runtime/agent-error";
import { managedGuestUuid } from "@berth/runtime/config/managed-place";
import { settledWithin } from "@berth/runtime/process/settled-within";
import { mapInSlices } from "@berth/runtime/process/time-slices";
import { classifyDisk, type DiskHost, diskHost, findInactiveVolumes, listedGroups, mayBeVolume } from "@berth/storage";
import type { PolicyState } from "../core/current-policy.ts";
import type { HostContext } from "../core/host-context.ts";
import type { ProtocolLoop } from "../core/protocol-loop.ts";
import type { Service } from "../core/service.ts";
import type { HostHypervisors } from "../guests/host-hypervisors.ts";
import { isMovable } from "../migration/context.ts";
import type { StateRecordStore } from "../storage/records/state-record-store.ts";
import type { ManagedPass } from "./managed-pass.ts";
import { PolicyLoader } from "./policy-loader.ts";

/** The batching delay grows on a slow host, so that submissions take at most 5% of the time. */
const batchMs = { min: 100, max: 10_000 };
const unknownDevicesMs = 10_000;

const fleetCodes = new Set([
  "META_RULE_INVALID",
  ...fleetFindingCodes,
  ...identityFindingCodes,
  ...storageFindingCodes,
]);

interface Dependencies extends Pick<HostContext, "config" | "agent" | "home" | "eventLog" | "events" | "domains"> {
  readonly policy: PolicyState;
  readonly protocol: Pick<ProtocolLoop, "handle">;
  readonly hypervisors: Pick<HostHypervisors, "use">;
  readonly managed: Pick<ManagedPass, "prepare">;
  readonly records: Pick<StateRecordStore, "get" | "guests">;
  readonly startCheck: Pick<StartCheck, "recordToClaim" | "identified">;
  readonly rebuild?: { readonly keeper: Pick<RebuildKeeper, "rebuild" | "epochFloor"> };
}

/**
 * Keeps the newest valid policy in force, and submits the promised guests to the protocol whenever the policy or this
 * host's ability to run them changes. Until a policy was valid in this run of the agent, nothing is submitted.
 */
export class PolicyService implements Service {
  readonly tickMs = 500;
  readonly #deps: Dependencies;
  readonly #loader: PolicyLoader;
  readonly #pools: ReturnType<typeof poolVolumes>;
  #volumeGroups = listedGroups();
  #index = new DiskIndex();
  #checked: CheckedDisks | undefined;
  /** The promised disks that may be LVM volumes. */
  #volumes: { readonly promises: PolicyInForce["promises"]; readonly disks: readonly GuestDisk[] } | undefined;
  /** The last submission by the text of each promise, in order. The protocol recognizes an unchanged one by its object. */
  #submitted: ReadonlyMap<string, PromisedGuest> | undefined;
  /** Initially undefined, because an earlier agent run may have written other names. */
  #persistedNames: string | undefined;
  #problem = "";
  #loggedFindings: ReadonlySet<string> = new Set();
  #conflicts:
    | {
        readonly promises: PolicyInForce["promises"];
        readonly disks?: string;
        readonly findings: readonly Diagnostic[];
      }
    | undefined;
  /** The devices that the findings take for unknown storage, and when to look at them again. */
  #unknown: { readonly devices: readonly GuestDisk[]; readonly dueMs: number } = { devices: [], dueMs: 0 };
  #needsRetry = false;
  #claimsPools = false;
  #batchMs = batchMs.min;
  #loading: Promise<PolicyInForce> | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.#loader = new PolicyLoader(dependencies.config);
    this.#pools = poolVolumes(dependencies.config);
  }

  /** Whether a guest claims a shared pool, which any guest's next record can make unnecessary. */
  get claimsPools(): boolean {
    return this.#claimsPools;
  }

  async start(): Promise<void> {
    const { home, config } = this.#deps;
    // A witness needs no policy.
    if (home.hypervisor || existsSync(config.policyPath)) await this.tryReload();
  }

  tick(): void {
    if (this.#loader.hasChanged()) void this.tryReload();
    this.#reviewUnknownDevices();
  }

  /** No event announces a device that appears after the policy was loaded, as DRBD's do after a boot. */
  #reviewUnknownDevices(): void {
    const { devices, dueMs } = this.#unknown;
    if (devices.length === 0 || this.#conflicts === undefined || performance.now() < dueMs) return;
    this.#unknown = { devices, dueMs: performance.now() + unknownDevicesMs };
    const host = diskHost(this.#pools.resolver);
    const found = devices.filter((device) => classifyDisk(device, host).backend.name !== "unknown");
    if (found.length === 0) return;
    this.#index.forget(found);
    this.#conflicts = { promises: this.#conflicts.promises, findings: this.#conflicts.findings };
    this.submit();
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#pools.close();
  }

  /**
   * Loads the policy if any of its inputs has changed. Concurrent calls share one load.
   * @param checked the disks that the caller has just looked at for the new policy
   */
  reload(checked?: CheckedDisks): Promise<PolicyInForce> {
    this.#loading ??= this.#reload(checked);
    return this.#loading;
  }

  preview(policyPath: string): Promise<PolicyLoad> {
    return this.#loader.preview(policyPath);
  }

  async tryReload(checked?: CheckedDisks): Promise<void> {
    await this.reload(checked).catch((error: unknown) => this.#failed(error));
  }

  submit(): void {
    const { config, agent, policy, hypervisors, managed, protocol, events, home } = this.#deps;
    const { promises, guarded, generation } = policy.inForce;
    if (generation === 0) return;
    this.#needsRetry = false;
    policy.promises = new Map(promises.flatMap((each) => (each.kind === "guest" ? [[each.name, each]] : [])));
    const types = promises.filter(({ hostHolds }) => hostHolds).map(({ type }) => hypervisorOf(type));
    // No guest may be promised on a hypervisor that the next run of the agent would not poll.
    if (!this.#persist(() => hypervisors.use(types))) return;
    void managed.prepare(types);
    const context = this.#context();
    const keeper = this.#deps.rebuild?.keeper;
    const rules = { ...agent, shutdownTimeoutMs: config.shutdownTimeoutMs };
    const { guests: stated, diagnostics } = promisedGuests({ promises, guarded }, rules, (promise) => ({
      ...startResources(promise, context),
      isCreated:
        promise.meta.length > 0 &&
        promise.meta.includes(currentCreationTag(promise.name, home.members, keeper?.rebuild)),
    }));
    const pooled = withPoolClaims(stated, poolFacts(policy.promises, this.#deps.records, context));
    this.#claimsPools = pooled.some((each, index) => each !== stated[index]);
    const guests = pooled.map((each) => {
      const epochFloor = keeper?.epochFloor(each.guest, each.mode);
      return epochFloor === undefined ? each : { ...each, epochFloor };
    });
    this.#report([...diagnostics, ...fleetFindings(promises, config), ...this.#conflictsOf(promises, context.disks)]);
    this.#persist(() => this.#writeNames(guests));
    const before = this.#submitted;
    const submitted = new Map<string, PromisedGuest>();
    for (const each of guests) {
      const promised = { ...each, movable: isMovable(policy.promises.get(each.guest), config) };
      const text = JSON.stringify(promised);
      submitted.set(text, before?.get(text) ?? promised);
    }
    if (before !== undefined && isDeepStrictEqual([...before.keys()], [...submitted.keys()])) return;
    this.#submitted = submitted;
    policy.guests = new Map(guests.map((each) => [each.guest, each]));
    events.emit("promised-guests-changed");
    protocol.handle({ kind: "policy", guests: [...submitted.values()] });
  }

  async refreshPools(): Promise<void> {
    if (await this.#refreshPools()) this.submit();
  }

  submitSoon(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      const beganMs = performance.now();
      this.submit();
      this.#batchMs = Math.min(batchMs.max, Math.max(batchMs.min, 20 * (performance.now() - beganMs)));
    }, this.#batchMs);
  }

  async #reload(checked: CheckedDisks | undefined): Promise<PolicyInForce> {
    const { policy, events } = this.#deps;
    const before = policy.inForce;
    const loaded = await this.#loader.load(before).finally(() => {
      this.#loading = undefined;
    });
    if (loaded !== undefined) {
      policy.inForce = loaded;
      this.#index = checked?.index ?? new DiskIndex();
      this.#checked = checked;
      this.#logChange(before, loaded);
      await this.#refreshPools();
      await this.#warmCaches(loaded, checked !== undefined);
      this.submit();
      if (loaded.generation !== before.generation)
        events.emit("policy-changed", changedGuests(before.promises, loaded.promises));
    } else if ((await this.#refreshPools()) || this.#needsRetry) this.submit();
    return policy.inForce;
  }

  /** Disk identities and findings also depend on storage pools and LVM volumes. Returns whether those changed. */
  async #refreshPools(): Promise<boolean> {
    const { policy } = this.#deps;
    const usesKvm = [...policy.inForce.promises, ...policy.inForce.guarded].some(({ type }) => type === "kvm");
    const poolsChanged = usesKvm && (await this.#pools.refresh());
    policy.resolveVolume = this.#pools.resolver;
    await this.#findVolumes();
    if (!poolsChanged && this.#volumeGroups === listedGroups()) return false;
    this.#volumeGroups = listedGroups();
    this.#conflicts = undefined;
    this.#checked = undefined;
    return true;
  }

  /** Lists inactive LVM volumes, waiting at most 2 s. A later result takes effect at the next reload. */
  async #findVolumes(): Promise<void> {
    const { home, policy } = this.#deps;
    if (!home.hypervisor) return;
    const { promises } = policy.inForce;
    let known = this.#volumes;
    if (known?.promises !== promises) {
      const disks = await mapInSlices(promises, (promise) =>
        promise.kind === "guest" ? promisedDefinition(promise).disks.filter(mayBeVolume) : [],
      );
      known = { promises, disks: disks.flat() };
      this.#volumes = known;
    }
    if (known.disks.length === 0) return;
    await settledWithin(2_000, findInactiveVolumes(known.disks, diskHost(this.#pools.resolver), 30_000));
  }

  /**
   * Fills the caches in time slices. Done in one go, this can block a slow host for longer than its lease.
   * @param isIndexed whether the index already has the promised disks, so that only new promises lack anything
   */
  async #warmCaches({ promises, guarded }: PolicyInForce, isIndexed: boolean): Promise<void> {
    const context = this.#context();
    const cold = isIndexed ? promises.filter((promise) => originalOf(promise) === promise) : promises;
    const steps = [...cold, ...guarded].map(
      (promise) => () =>
        promise.kind === "guest" && [startResources(promise, context), effectiveDefinition(promise, this.#sources())],
    );
    await mapInSlices([...steps, () => this.#conflictsOf(promises, context.disks)], (step) => step());
  }

  #sources(): DefinitionSources {
    const { config, startCheck } = this.#deps;
    return { volumeDir: config.volumeDir, recordedXml: (guest) => startCheck.recordToClaim(guest)?.xml };
  }

  #context(): StartResourcesContext {
    const { config, home, domains, startCheck } = this.#deps;
    return {
      hypervisorUp: home.hypervisor && domains.isReachable,
      isPolled: !home.hypervisor || domains.observation !== undefined,
      domains: domains.byName,
      recordOf: (guest) => startCheck.recordToClaim(guest),
      ownUuid: (name) => startCheck.identified<Identified>({ name }).id,
      disks: diskHost(this.#pools.resolver),
      index: this.#index,
      identitySeed: config.identitySeed,
      managedUuid: (guest) => managedGuestUuid(guest, config),
    };
  }

  #writeNames(guests: readonly PromisedGuest[]): void {
    const names = guests.map(({ guest }) => guest);
    const uuids = guests.filter(({ wanted }) => wanted !== "down").map(({ uuid }) => uuid);
    const text = [...names, ...uuids].join("\n");
    if (text === this.#persistedNames) return;
    writePromisedGuests(this.#deps.config.stateDir, names, uuids);
    this.#persistedNames = text;
  }

  /** Conflicts are only warnings in the policy in force, because the claims keep the second guest from starting. */
  #conflictsOf(promises: PolicyInForce["promises"], storage: DiskHost): readonly Diagnostic[] {
    const sources = this.#sources();
    // The disks of a guest without env_spec can change under the same policy.
    const disks = promises
      .flatMap((each) =>
        each.kind === "guest" && each.resources.spec === undefined ? effectiveDefinition(each, sources).disks : [],
      )
      .map(({ place, cache, exclusive }) => `${place} ${cache} ${exclusive}`)
      .join("\n");
    if (this.#conflicts?.promises !== promises || this.#conflicts.disks !== disks) {
      const { agent, home } = this.#deps;
      // Under the same policy the index may be old, and a disk that has changed must be compared with current ones.
      const index = this.#conflicts?.promises === promises ? new DiskIndex() : this.#index;
      const host = { ...storage, ...sources, index };
      const checked = this.#checked?.promises === promises ? this.#checked : undefined;
      this.#checked = undefined;
      const findings = [
        ...(checked?.conflicts ?? identityFindings(promises, host)),
        ...storageFindings(promises, { ...agent, ...(home.hypervisor && { self: home.self }) }, true, host),
      ];
      this.#unknown = { devices: index.unknownDevices(), dueMs: 0 };
      this.#conflicts = { promises, disks, findings: findings.map((finding) => ({ ...finding, severity: "warning" })) };
    }
    return this.#conflicts.findings;
  }

  #report(findings: readonly Diagnostic[]): void {
    const { policy, eventLog } = this.#deps;
    const own = policy.inForce.diagnostics.filter(({ code }) => !fleetCodes.has(code));
    policy.inForce = { ...policy.inForce, diagnostics: [...own, ...findings] };
    // A finding that has only moved, as all do with each push, is not logged again.
    for (const { position, message } of findings.filter((each) => !this.#loggedFindings.has(each.message)))
      eventLog.write({ level: "warning", code: "POLICY_FINDING", text: `${formatPosition(position)}: ${message}` });
    this.#loggedFindings = new Set(findings.map(({ message }) => message));
  }

  #persist(write: () => void): boolean {
    try {
      write();
      return true;
    } catch (error) {
      this.#failed(error);
      return false;
    }
  }

  #failed(error: unknown): void {
    this.#needsRetry = true;
    const text = `the policy could not be loaded or applied in full: ${reasonOf(error)}`;
    this.#deps.eventLog.write({ level: "warning", code: "POLICY_PROBLEM", text });
  }

  #logChange(before: PolicyInForce, loaded: PolicyInForce): void {
    const { eventLog } = this.#deps;
    const { bad, generation, digest } = loaded;
    const problem = policyProblem(loaded) ?? "";
    if (bad && problem !== this.#problem) {
      const rest = generation === 0 ? "no policy is in force" : "the last valid policy stays in force";
      eventLog.write({ level: "warning", code: "POLICY_BAD", text: `the policy has errors, ${rest}: ${problem}` });
    } else if (!bad && digest !== before.digest) {
      eventLog.write({ level: "info", code: "POLICY_IN_FORCE", text: `policy ${digest.slice(0, 12)} is in force` });
    }
    this.#problem = problem;
  }
}
