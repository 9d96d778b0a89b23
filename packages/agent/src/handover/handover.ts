/**
 * Hands a host's guests over to libvirt: each gets a definition and whatever the agent provides before a start. The
 * command does this itself, because the agent may not write to /etc. It may be repeated, and starts or stops nothing.
 */
import { existsSync } from "node:fs";
import { versionHost } from "@berth/claims";
import { cloudSeedOf, guestDisks, keptSeedDirectory, parseXml, type XmlElement } from "@berth/domain-xml";
import { driverOf, poolVolumes } from "@berth/drivers/driver-table";
import { HypervisorConnections } from "@berth/drivers/hypervisor-connections";
import { refreshPools } from "@berth/drivers/libvirt/pool-refresh";
import { writeSeed } from "@berth/drivers/libvirt/seed-image";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { tagForNewGuest } from "@berth/host-policy/current-creation-tag";
import { hasErrors, loadPolicy } from "@berth/host-policy/policy-load";
import { guestRule } from "@berth/host-policy/promised-guests";
import { type GuestPromise, isActive, type ObservedDomain, operands, shellWord } from "@berth/model";
import { statedText } from "@berth/planner";
import { isFinished } from "@berth/records/jobs/job";
import { type CopyPorts, copyObstacle } from "@berth/records/start/copy-check";
import { diskMoves } from "@berth/records/start/disk-moves";
import { hasNeverRun } from "@berth/records/start/first-start";
import type { StoredRecord } from "@berth/records/state-record";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import {
  classifyDisk,
  type DiskHost,
  diskHost,
  findInactiveVolumes,
  inspectDisks,
  mayBeAcquired,
  readImage,
} from "@berth/storage";
import { promiseOf, taskOf } from "../core/tasks.ts";
import { AppliedDefinitions } from "../guests/definitions/applied-definitions.ts";
import { readJobs } from "../jobs/engine/job-files.ts";
import { defineRecordedGuests, storedRecords, typeOfRecord } from "../storage/records/leave-definitions.ts";
import { storageHostOf } from "../storage/storage-host.ts";
import { diskHandover } from "./disk-commands.ts";
import { defineFromPolicy, type FirstDefinition } from "./first-definitions.ts";
import {
  hookDrivers,
  type LocalType,
  type StartCommands,
  setStartHook,
  startHook,
  startHookPath,
} from "./start-hook.ts";

export interface HandoverRequest {
  readonly config: BerthConfig;
  readonly agent: AgentConfig;
  /** The `last` host of a fleet takes all its guests. A `member` keeps only those that are still defined on it. */
  readonly role: "last" | "member" | "standalone";
  /** The guests for which the voters have recorded a start. */
  readonly started: readonly string[];
  /** Whether an unfinished job is no reason to refuse. */
  readonly onlyWarns?: boolean | undefined;
}

interface LocalGuest {
  readonly domain: ObservedDomain;
  readonly xml: string;
  readonly root: XmlElement;
}

/** @returns what the operator needs to know, as sentences @throws AgentError if a hypervisor does not respond */
export async function handOver(request: HandoverRequest): Promise<readonly string[]> {
  const connections = new HypervisorConnections({ config: request.config });
  try {
    return await new Handover(request, connections).run();
  } finally {
    await connections.close();
  }
}

class Handover {
  readonly #request: HandoverRequest;
  readonly #connections: HypervisorConnections;
  readonly #self: string;
  readonly #records: ReadonlyMap<string, StoredRecord>;
  readonly #notes: string[] = [];
  /** Guests that lack their last state here. Nothing is provided for a definition that they may have left. */
  readonly #lost = new Set<string>();

  constructor(request: HandoverRequest, connections: HypervisorConnections) {
    this.#request = request;
    this.#connections = connections;
    this.#self = request.role === "standalone" ? "" : openFleetHome(request.config.stateDir).self;
    this.#records = new Map(storedRecords(request.config).map((record) => [record.guest, record]));
  }

  async run(): Promise<readonly string[]> {
    const { config, role } = this.#request;
    if (role === "last") this.#requireNoJobs();
    const promises = role === "last" ? await this.#promises() : [];
    if (role === "last")
      for (const { guest, isDefined, note } of await defineRecordedGuests(config, this.#self)) {
        this.#notes.push(note);
        if (!isDefined) this.#lost.add(guest);
      }
    const used = [...promises.map(({ type }) => type), ...[...this.#records.values()].map(typeOfRecord)];
    for (const type of Object.keys(hookDrivers) as LocalType[]) {
      const isUsed = role === "standalone" ? type === "kvm" : used.includes(type);
      if (!isUsed || !/^(?:qemu|xen|lxc)\b/.test(this.#connections.uriOf(type))) continue;
      const promised = promises.filter((promise) => promise.type === type);
      await this.#defineUnstarted(type, promised);
      await this.#applyPolicy(type, promised);
      const isOurs = (name: string) => this.#records.has(name) || promised.some((promise) => promise.name === name);
      const all = (await this.#guestsOf(type)).filter(({ domain }) => !this.#lost.has(domain.name));
      const ours = all.filter(({ domain }) => isOurs(domain.name));
      await this.#provide(type, all, ours);
      if (role === "last") this.#noteAutostart(type, ours);
    }
    return this.#notes;
  }

  /** An unfinished job may have moved a guest's images aside, and nothing would put them back. */
  #requireNoJobs(): void {
    const job = readJobs(this.#request.config.stateDir, () => {}).find(({ job }) => !isFinished(job))?.job;
    if (job === undefined) return;
    const problem = `the job of \`berth ${job.command}\` has not ended; see \`berth get jobs\``;
    if (this.#request.onlyWarns !== true) throw new AgentError("REFUSED", problem);
    this.#notes.push(`warning: ${problem}.`);
  }

  async #promises(): Promise<readonly GuestPromise[]> {
    const load = await loadPolicy({ files: [], config: this.#request.config });
    const error = load.diagnostics.find((diagnostic) => hasErrors([diagnostic]));
    if (error === undefined)
      return load.promises.filter((each): each is GuestPromise => each.kind === "guest" && each.state !== "delete");
    this.#notes.push(
      `warning: guests that have never run were not defined, because the policy has an error: ${error.message}`,
    );
    return [];
  }

  async #defineUnstarted(type: LocalType, promised: readonly GuestPromise[]): Promise<void> {
    const { config, agent, started } = this.#request;
    const { domains } = await (await this.#hypervisor(type)).observe();
    const missing = promised.filter(({ name }) => !this.#lost.has(name) && domains.every((each) => each.name !== name));
    const hasRun = (name: string) => {
      const record = this.#records.get(name);
      return record === undefined ? started.includes(name) : record.extension?.off !== "deleted";
    };
    const unstarted = missing.flatMap((promise) => {
      const hasNoEarlierCopy = promise.meta.includes(tagForNewGuest(promise.name, config.stateDir));
      const { mode } = guestRule(promise, agent).rule;
      const isNew = hasNeverRun({ mode, ...(hasNoEarlierCopy && { hasNoEarlierCopy }) }, undefined, undefined);
      return hasRun(promise.name) ? [] : { promise, isNew };
    });
    const problems = await defineFromPolicy(unstarted, config, this.#connections);
    for (const { name } of missing) {
      const problem = hasRun(name) ? "it has run, and this host lacks its last state" : problems.get(name);
      this.#notes.push(
        problem === undefined
          ? `${name} is now defined here, as the policy describes it.`
          : `warning: ${name} was not defined here: ${problem}.`,
      );
    }
  }

  /** A guest that is off gets the changes of its promise at its next start, which Berth will not make. */
  async #applyPolicy(type: LocalType, promised: readonly GuestPromise[]): Promise<void> {
    const { config } = this.#request;
    const changed: FirstDefinition[] = [];
    for (const { domain, xml } of promised.length === 0 ? [] : await this.#guestsOf(type)) {
      const promise = promised.find(({ name }) => name === domain.name);
      if (promise === undefined || isActive(domain.state) || this.#lost.has(domain.name)) continue;
      const [before, stated] = [new AppliedDefinitions(config).get(domain.uuid)?.stated, statedText(promise)];
      // Only a start by Berth checks that the new file is the guest's disk.
      const [move] = diskMoves(xml, before, stated)?.sources ?? [];
      if (move !== undefined)
        this.#notes.push(
          `warning: ${domain.name} stays on ${move[0]}, and lacks the policy's other changes. Start it once with Berth to move it to ${move[1].place}.`,
        );
      else if (before !== stated) changed.push({ promise, isNew: false });
    }
    for (const [name, problem] of await defineFromPolicy(changed, config, this.#connections))
      this.#notes.push(`warning: ${name} lacks the last changes of its promise: ${problem}.`);
  }

  async #guestsOf(type: LocalType): Promise<readonly LocalGuest[]> {
    const hypervisor = await this.#hypervisor(type);
    const { domains } = await hypervisor.observe();
    const names = domains.map(({ name }) => name);
    const { texts } = await hypervisor.domainXml(names, "inactive", { fresh: new Set(names) });
    return domains.flatMap((domain) => {
      const xml = texts.get(domain.name) ?? "";
      const parse = parseXml(xml);
      return parse.ok ? { domain, xml, root: parse.root } : [];
    });
  }

  /** Any domain may have a seed, even one whose promise is gone. Only Berth's guests get their disks activated. */
  async #provide(type: LocalType, all: readonly LocalGuest[], ours: readonly LocalGuest[]): Promise<void> {
    const { config, role } = this.#request;
    const seeded = all.filter(({ root }) => cloudSeedOf(root) !== undefined);
    for (const { domain, root } of seeded)
      await writeSeed(this.#connections.uriOf(type), root, keptSeedDirectory).catch((error: unknown) =>
        this.#warn(domain, reasonOf(error)),
      );
    const commands: StartCommands[] = [];
    if (ours.length > 0) {
      await refreshPools(
        this.#connections.uriOf(type),
        ours.map(({ root }) => root),
      );
      const disks = await this.#diskHost(ours);
      for (const guest of ours) commands.push(...(await this.#provideDisks(type, guest, disks)));
    }
    const isNeeded = seeded.length + commands.length > 0;
    // The hook of a host that has left its fleet has commands that only the fleet's records could give.
    if (role === "standalone" && (!isNeeded || existsSync(startHookPath(type)))) return;
    await setStartHook(type, isNeeded ? startHook(type, config.stateDir, commands) : undefined);
    if (isNeeded)
      this.#notes.push(
        `The libvirt hook ${startHookPath(type)} now provides the guests' cloud-init seeds and volumes. It needs nothing of Berth, and stays after its removal.`,
      );
  }

  async #diskHost(guests: readonly LocalGuest[]): Promise<DiskHost> {
    const disks = guests.flatMap(({ root }) => guestDisks(root));
    const pools = poolVolumes(this.#request.config);
    if (disks.some(({ type }) => type === "volume")) await pools.refresh();
    pools.close();
    const host = diskHost(pools.resolver);
    await findInactiveVolumes(disks, host);
    return host;
  }

  async #provideDisks(type: LocalType, guest: LocalGuest, disks: DiskHost): Promise<readonly StartCommands[]> {
    const { config, role } = this.#request;
    const { domain, root } = guest;
    const context = {
      host: storageHostOf(config, this.#self),
      isLast: role === "last",
      ranHere: isActive(domain.state) || this.#records.get(domain.name)?.host === versionHost(this.#self),
      hasReservations: config.scsiReservations === true,
    };
    const commands: string[] = [];
    const handled = new Set<string>();
    for (const disk of guestDisks(root).filter((each) => each.exclusive && mayBeAcquired(each))) {
      const { commands: own, caveat } = await diskHandover(classifyDisk(disk, disks), context).catch(
        (error: unknown) => ({ commands: [], caveat: `cannot be activated: ${reasonOf(error)}` }),
      );
      commands.push(...own);
      if (caveat !== undefined) this.#notes.push(`warning: the disk ${disk.place} of ${domain.name} ${caveat}.`);
      if (own.length > 0 || caveat !== undefined) handled.add(disk.place);
    }
    for (const why of await this.#obstacles(type, guest, disks, handled)) this.#warn(domain, why);
    const ports: CopyPorts = {
      inspectDisks: (sources) => taskOf(() => inspectDisks(sources, disks, this.#self)),
      readImage: (file, isThorough) => taskOf(() => readImage(file, isThorough, disks)),
    };
    const copy = isActive(domain.state)
      ? undefined
      : await promiseOf(copyObstacle(ports, this.#records.get(domain.name), guest.xml));
    if (copy !== undefined) this.#notes.push(`warning: do not start ${domain.name}, because ${copy.why}.`);
    return commands.length === 0 ? [] : [{ uuid: domain.uuid, commands }];
  }

  /** @param handled the disks that need not exist now */
  async #obstacles(type: LocalType, guest: LocalGuest, disks: DiskHost, handled: ReadonlySet<string>) {
    const { config } = this.#request;
    const fit = await driverOf(type, config).fit?.open(this.#connections.uriOf(type));
    const needs = (fit?.requirementsOf(guest.xml, true) ?? []).filter(
      (need) =>
        need.kind !== "seed-tool" &&
        !handled.has(need.kind === "path" ? need.path : need.kind === "volume" ? need.volume : ""),
    );
    const purged = needs.flatMap((need) =>
      need.kind === "path" && [config.stateDir, "/etc/berth"].some((directory) => need.path.startsWith(`${directory}/`))
        ? `a purge of Berth deletes ${need.path}`
        : [],
    );
    const isOff = !isActive(guest.domain.state);
    const unmet = isOff ? await fit?.shortfalls(needs, { disks, promisedNetworks: new Set() }) : undefined;
    return [...purged, ...[...(unmet?.values() ?? [])].map(({ why }) => why)];
  }

  #warn({ name }: ObservedDomain, why: string): void {
    this.#notes.push(`warning: libvirt may be unable to start ${name}: ${why}.`);
  }

  #noteAutostart(type: LocalType, guests: readonly LocalGuest[]): void {
    const virsh = type === "kvm" ? "virsh" : `virsh -c ${shellWord(this.#connections.uriOf(type))}`;
    const { on = [], off = [] } = Object.groupBy(guests, ({ domain }) => (isActive(domain.state) ? "on" : "off"));
    const lines = (some: readonly LocalGuest[]) =>
      some.map(({ domain }) => `  ${virsh} autostart ${operands(domain.name)}`).sort();
    if (on.length > 0)
      this.#notes.push(
        "Without Berth, no guest starts with this host. For the guests that run now, run:",
        ...lines(on),
      );
    if (off.length > 0)
      this.#notes.push(
        `These guests are off, and do not start with this host unless you run \`${virsh} autostart NAME\`: ${off.map(({ domain }) => domain.name).join(", ")}.`,
      );
  }

  #hypervisor(type: LocalType) {
    return this.#connections.get(this.#connections.uriOf(type));
  }
}
