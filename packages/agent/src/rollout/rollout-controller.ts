/**
 * Keeps a host on the policy that was pushed to its fleet.
 *
 * A newer policy comes from a local command or from any peer that has it. Hosts exchange their rollout status, and an
 * outdated host is sent the whole document. Each host evaluates and checks a policy before following it. On an error it
 * keeps the previous policy and reports why, regardless of other hosts. During a trial on one host, the newest policy
 * for all hosts is distributed too.
 */

import { existsSync } from "node:fs";
import type { HostId } from "@berth/claims";
import { FileWatch } from "@berth/fleet/membership/file-watch";
import { lockFleetFiles } from "@berth/fleet/membership/fleet-files";
import { diskHostFor } from "@berth/host-policy/disk-host";
import { type CheckedDisks, DiskIndex } from "@berth/host-policy/disk-index";
import { identityFindings } from "@berth/host-policy/identity-findings";
import type { PolicyLoad } from "@berth/host-policy/policy-load-types";
import { type FollowedPolicy, follow, readFollowed } from "@berth/host-policy/rollout/followed-policy";
import {
  documentsPath,
  newestDocument,
  newestForAll,
  removeUnusedTrees,
  storeDocument,
  unpackDocument,
} from "@berth/host-policy/rollout/policy-history";
import { compareVersions, isPolicyOf, versionOf } from "@berth/host-policy/rollout/policy-push";
import { storageErrors } from "@berth/host-policy/storage-findings";
import { formatPosition } from "@berth/model";
import type { AgentNotice } from "@berth/p2p/agent-notice";
import type { PolicyDocument, RolloutStatus, RolloutView } from "@berth/p2p/pushed-policy";
import { reasonOf } from "@berth/runtime/agent-error";
import type { HostContext, Membership } from "../core/host-context.ts";
import { type NoticeHandlers, retainMembers, type Service } from "../core/service.ts";
import { PolicyTransfer } from "./policy-transfer.ts";

/** Ticks between two status notices to a random peer, which make up for lost ones. */
const ticksPerResend = 8;
/** Minimum interval between requests for one policy. Many peers announce it at once, and one response is enough. */
const requestIntervalMs = 1_000;
/** Retry interval for a refused policy, which may become valid when a file appears or a daemon responds. */
const retryMs = 60_000;

export interface RolloutDependencies extends Pick<HostContext, "config" | "agent" | "network" | "eventLog"> {
  /** A witness (`hypervisor: false`) relays pushed policies but follows none. */
  readonly home: { readonly hypervisor: boolean };
  readonly membership: Pick<Membership, "members">;
  readonly policyService: {
    tryReload(checked?: CheckedDisks): Promise<void>;
    preview(policyPath: string): Promise<PolicyLoad>;
  };
}

export class RolloutController implements Service {
  readonly tickMs = 500;
  readonly handlers: NoticeHandlers;
  readonly #transfer: PolicyTransfer;
  readonly #deps: RolloutDependencies;
  readonly #watch: FileWatch;
  readonly #peers = new Map<HostId, RolloutStatus>();
  #newest: PolicyDocument | undefined;
  #forAll: PolicyDocument | undefined;
  /** When `#forAll` was last sent to each peer during a trial. */
  readonly #forAllSentMs = new Map<HostId, number>();
  #followed: FollowedPolicy | undefined;
  #refusal: { readonly mark: string; readonly why: string; readonly untilMs: number } | undefined;
  #activation: Promise<void> | undefined;
  #ticks = 0;
  #requested: { readonly status: RolloutStatus; readonly atMs: number } | undefined;

  constructor(dependencies: RolloutDependencies) {
    this.#deps = dependencies;
    this.#transfer = new PolicyTransfer({
      network: dependencies.network,
      find: (mark) => [this.#newest, this.#forAll].find((document) => document?.signature === mark),
      onDocument: (from, document) => this.#onDocument(from, document),
    });
    this.handlers = {
      ...this.#transfer.handlers,
      "policy-standing": (from, { standing }) => this.#compare(from, standing),
    };
    this.#watch = new FileWatch(documentsPath(dependencies.config.stateDir));
    const followed = readFollowed(dependencies.config.stateDir);
    // If the followed policy's files are missing, forget it so that it is unpacked again.
    this.#followed = followed?.path == null || existsSync(followed.path) ? followed : undefined;
  }

  get view(): RolloutView {
    const { network } = this.#deps;
    const hosts = new Map([[network.self, this.#status()], ...this.#peers]);
    if (this.#newest === undefined) return { hosts };
    const { bundle: _, signature: __, ...newest } = this.#newest;
    return { newest, hosts };
  }

  refresh(): void {
    if (this.#watch.hasChanged()) this.#readHistory();
    this.#activateTarget();
  }

  tick(): void {
    this.refresh();
    this.#ticks += 1;
    if (this.#ticks % ticksPerResend !== 0) return;
    const { network } = this.#deps;
    const up = network.members().filter(({ state, member }) => state === "up" && member.hostId !== network.self);
    const host = up[Math.floor(Math.random() * up.length)]?.member.hostId;
    if (host !== undefined) network.sendNotice(host, this.#statusNotice());
  }

  /** Sends this host's status to a newly connected peer, which may have missed pushes. */
  onPeerUp(host: HostId): void {
    this.#forAllSentMs.delete(host);
    this.#deps.network.sendNotice(host, this.#statusNotice());
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    retainMembers(this.#peers, members);
    retainMembers(this.#forAllSentMs, members);
  }

  /** Resolves when the activation in progress, if any, has finished. */
  async stop(): Promise<void> {
    await this.#activation;
  }

  #status(): RolloutStatus {
    const refusal = this.#refusal?.mark === this.#newest?.signature ? this.#refusal?.why : undefined;
    return {
      ...versionOf(this.#newest),
      inForce: this.#followed?.number ?? 0,
      ...(refusal === undefined ? {} : { refusal }),
    };
  }

  #statusNotice(): AgentNotice {
    return { kind: "policy-standing", standing: this.#status() };
  }

  #compare(from: HostId, status: RolloutStatus): void {
    const { network, membership } = this.#deps;
    this.#peers.set(from, status);
    const order = compareVersions(versionOf(this.#newest), status);
    const isTrial = order > 0 ? this.#newest?.first !== undefined : status.isFirst;
    if (isTrial) this.#offerForAll(from, status);
    if (order > 0 && this.#newest?.fleetKey === membership.members.fleetKey) {
      this.#transfer.send(from, this.#newest);
    } else if (order < 0 && !this.#hasRequested(status)) {
      this.#requested = { status, atMs: performance.now() };
      // Announcing the older status makes the peer send its whole document.
      network.sendNotice(from, this.#statusNotice());
    }
  }

  #hasRequested(status: RolloutStatus): boolean {
    const last = this.#requested;
    if (last === undefined || performance.now() - last.atMs > requestIntervalMs) return false;
    return compareVersions(status, last.status) <= 0;
  }

  /** Rate-limited: a status does not show whether a peer stores a policy without following it, as a witness does. */
  #offerForAll(peer: HostId, { inForce, mark }: RolloutStatus): void {
    const { membership } = this.#deps;
    const document = this.#forAll;
    if (document?.fleetKey !== membership.members.fleetKey) return;
    if (inForce >= document.number || mark === document.signature) return;
    if (performance.now() - (this.#forAllSentMs.get(peer) ?? Number.NEGATIVE_INFINITY) < retryMs) return;
    this.#forAllSentMs.set(peer, performance.now());
    this.#transfer.send(peer, document);
  }

  #onDocument(from: HostId, document: PolicyDocument): void {
    const { network, membership, config } = this.#deps;
    const known = document.first === undefined ? this.#forAll : this.#newest;
    if (compareVersions(versionOf(document), versionOf(known)) <= 0) return;
    // After a key rotation the new member list may arrive later. The policy is then sent again.
    if (document.fleetKey !== membership.members.fleetKey) return;
    if (!isPolicyOf(document, membership.members)) {
      network.report("bad-proof", `policy ${document.number} of ${from} is not signed by the fleet key`, from);
      return;
    }
    void this.#store(document).catch((error: unknown) => {
      const text = `policy ${document.number} cannot be stored in ${documentsPath(config.stateDir)}: ${reasonOf(error)}`;
      this.#log("warning", "POLICY_PUSH", text);
    });
  }

  /** Stores a received policy under the lock, since a command may be signing the next one concurrently. */
  async #store(document: PolicyDocument): Promise<void> {
    const { stateDir } = this.#deps.config;
    const lock = await lockFleetFiles(stateDir);
    try {
      const known = document.first === undefined ? newestForAll(stateDir) : newestDocument(stateDir);
      if (compareVersions(versionOf(document), versionOf(known)) > 0) storeDocument(stateDir, document);
    } finally {
      lock.release();
    }
    this.#readHistory();
    this.#activateTarget();
  }

  #readHistory(): void {
    let newest: PolicyDocument | undefined;
    try {
      newest = newestDocument(this.#deps.config.stateDir);
    } catch (error) {
      this.#log("warning", "POLICY_PUSH", `the newest pushed policy is not used: ${reasonOf(error)}`);
      return;
    }
    this.#forAll = newest?.first === undefined ? newest : newestForAll(this.#deps.config.stateDir);
    if (newest === undefined || newest.signature === this.#newest?.signature) return;
    const isNew = this.#newest !== undefined || newest.number !== this.#followed?.number;
    this.#newest = newest;
    if (isNew) this.#log("info", "POLICY_PUSH", `${pushText(newest)} was received`);
    this.#broadcast();
  }

  #log(level: "info" | "warning", code: string, text: string): void {
    this.#deps.eventLog.write({ level, code, text });
  }

  #broadcast(): void {
    this.#deps.network.broadcastNotice(this.#statusNotice());
  }

  /** A host on an earlier trial does not roll back when another host's trial begins. */
  #target(): PolicyDocument | undefined {
    const first = this.#newest?.first;
    if (first === undefined || first === this.#deps.network.self) return this.#newest;
    return (this.#forAll?.number ?? 0) >= (this.#followed?.number ?? 0) ? this.#forAll : undefined;
  }

  #activateTarget(): void {
    const target = this.#target();
    if (target === undefined || !this.#deps.home.hypervisor || this.#activation !== undefined) return;
    if (target.number === this.#followed?.number && target.digest === this.#followed.digest) return;
    if (this.#refusal?.mark === target.signature && performance.now() < this.#refusal.untilMs) return;
    this.#activation = this.#tryActivate(target).finally(() => {
      this.#activation = undefined;
      if (this.#target()?.signature !== target.signature) this.#activateTarget();
    });
  }

  async #tryActivate(document: PolicyDocument): Promise<void> {
    const { config, policyService } = this.#deps;
    const { number, digest, entry } = document;
    let checked: CheckedDisks | undefined;
    let why: string | undefined;
    try {
      const path = entry === null ? null : await unpackDocument(config.stateDir, { ...document, entry });
      ({ why, checked } = await this.#check(path ?? config.policyPath));
      // Unpacking takes seconds on a slow disk, and a policy that was withdrawn meanwhile must not be activated.
      if (this.#target()?.signature !== document.signature) return;
      if (why === undefined) {
        const followed = { number, digest, path };
        follow(config.stateDir, followed);
        this.#followed = followed;
      }
    } catch (error) {
      why = reasonOf(error);
    }
    const isKnown = this.#refusal?.mark === document.signature && this.#refusal.why === why;
    this.#refusal =
      why === undefined
        ? undefined
        : { mark: document.signature, why: why.slice(0, 1_000), untilMs: performance.now() + retryMs };
    if (why === undefined) {
      this.#log("info", "POLICY_PUSH", `${pushText(document)} is now in force`);
      await policyService.tryReload(checked);
      await removeUnusedTrees(config.stateDir).catch((error: unknown) =>
        this.#log("warning", "POLICY_PUSH", `the files of earlier policies cannot be removed: ${reasonOf(error)}`),
      );
    } else if (!isKnown) this.#log("warning", "POLICY_REFUSED", `${pushText(document)} was not applied here: ${why}`);
    if (!isKnown) this.#broadcast();
  }

  async #check(policyPath: string): Promise<{ readonly why: string | undefined; readonly checked: CheckedDisks }> {
    const { config, agent, policyService } = this.#deps;
    const load = await policyService.preview(policyPath);
    const [{ promises }, index] = [load, new DiskIndex()];
    const disks = Object.assign(await diskHostFor(promises, config), { index });
    const conflicts = identityFindings(promises, disks);
    const error = [...load.diagnostics, ...conflicts, ...storageErrors(promises, agent, disks)].find(
      ({ severity, harms }) => severity === "error" && harms !== "promise",
    );
    const why = error && `${formatPosition(error.position)}: ${error.message}`;
    return { why, checked: { promises, index, conflicts } };
  }
}

function pushText({ number, by, from, entry, first }: PolicyDocument): string {
  const what = entry === null ? " (each host's own files)" : "";
  return `policy ${number}${what}, pushed by ${by} on ${from}${first === undefined ? "" : ` for ${first} first`},`;
}
