import type { Configuration, GuestView, HostEvent, SwitchBarrier } from "@berth/claims";
import type { FoundDisk } from "../../src/disks.ts";
import type { ImageReading } from "../../src/image-sizes.ts";
import type { LogEntry, PromisedDisks } from "../../src/ports.ts";
import type { GuestHistory } from "../../src/record-extension.ts";
import { RecordStore } from "../../src/record-store.ts";
import type { RunningJobs } from "../../src/recorder/describe-images.ts";
import { Recorder } from "../../src/recorder/recorder.ts";
import type { StateRecord, StoredRecord } from "../../src/state-record.ts";
import { immediately, run, sleep, type Task } from "../../src/task.ts";
import { plainPolicy } from "../identity/fixed-ports.ts";
import { uuid } from "../start/fixtures.ts";
import { virtualTime } from "../start/virtual-time.ts";

type Part = "history" | "inspection" | "libvirt" | "write" | "watch";

export function domainXml({ disk = "/vm/db", more = "", nvram = "<nvram>/nvram/db1</nvram>" } = {}): string {
  const devices = `<disk type="file" device="disk"><source file="${disk}"/>${more}<target dev="vda"/></disk>`;
  return `<domain type="kvm"><name>db1</name><uuid>${uuid}</uuid><os>${nvram}</os><devices>${devices}</devices></domain>`;
}

/** h1 owns db1 under epoch 4. Like the protocol, it takes each announced version into its claim. */
export function recordingHost(stored: readonly StoredRecord[] = []) {
  const time = virtualTime();
  const world = {
    view: { owned: true, phase: "running", claim: { owner: "h1", epoch: 4 } } as Partial<GuestView>,
    state: "running" as "running" | "paused" | "off",
    inactive: domainXml() as string | undefined,
    active: domainXml(),
    variables: "first" as string | undefined,
    isFirmwareShared: false,
    disk: { status: { is: "present" }, shared: true, ids: ["disk"], inode: "7" } as FoundDisk,
    applied: undefined as { stated: string; applied: string } | undefined,
    others: new Map<string, { view: GuestView; xml: string }>(),
    isHosted: true,
    hasMemory: true,
    needsDefinition: false,
    isDisposable: false,
    promisedDisks: undefined as PromisedDisks | undefined,
    failing: new Set<Part>(),
    writeMs: 0,
    inspectMs: 0,
    leaseRemainingMs: 1_000,
    wanted: "running" as "running" | "down" | "removed",
    /** Files other than `disk`. */
    files: new Map<string, FoundDisk>(),
    digests: new Map<string, string>(),
    chains: new Map<string, string[]>(),
    images: new Map<string, ImageReading>(),
    capacityBytes: undefined as number | undefined,
    promisedId: undefined as string | undefined,
    promisedUuid: undefined as string | undefined,
    history: undefined as GuestHistory | undefined,
    jobs: undefined as RunningJobs | undefined,
    barrier: undefined as SwitchBarrier | undefined,
  };
  const seen = {
    steps: [] as string[],
    recorded: [] as Extract<HostEvent, { kind: "recorded" }>[],
    published: [] as StateRecord[],
    logged: [] as LogEntry[],
    awaits: undefined as string | undefined,
    inspections: 0,
    read: new Set<string>(),
    watches: new Map<() => void, readonly string[]>(),
  };
  let ids = 0;
  const failIf = (part: Part) => {
    if (world.failing.has(part)) throw new Error(`${part} fails`);
  };
  function* write(): Task {
    if (world.writeMs > 0) yield* sleep(time.timers, world.writeMs);
    failIf("write");
    seen.steps.push("written");
  }
  const records = new RecordStore({ write, remove: write }, stored);
  const recorder = new Recorder({
    ...time.timers,
    ...plainPolicy,
    self: "h1",
    records,
    guest: (guest) => world.others.get(guest)?.view ?? (world.view as GuestView),
    standing: () => ({ config: { number: 1 } as Configuration, leaseRemainingMs: world.leaseRemainingMs }),
    handle(event) {
      if (event.kind === "recording") seen.awaits = event.awaits;
      if (event.kind === "recorded") {
        seen.recorded.push(event);
        world.view = { ...world.view, record: { version: event.version, isPending: false } };
      }
      if (event.kind === "marking-replica") seen.steps.push("marking");
      else if (event.kind === "recording-disks") seen.steps.push("new disks");
      else seen.steps.push(event.kind === "recorded" ? "announced" : seen.awaits === undefined ? "free" : "held");
    },
    log: (entry) => seen.logged.push(entry),
    isHosted: () => world.isHosted,
    promisedGuests: () => (world.isHosted ? ["db1"] : []),
    isDisposable: () => world.isDisposable,
    needsDefinition: () => world.needsDefinition,
    hasMemory: () => world.hasMemory,
    isActive: () => world.state !== "off",
    definition: (guest, which) =>
      immediately(() => {
        seen.read.add(guest);
        failIf("libvirt");
        if (world.others.has(guest)) return world.others.get(guest)?.xml;
        return which === "active" && world.state !== "off" ? world.active.replace(">", ' id="3">') : world.inactive;
      }),
    wantedState: () => world.wanted,
    promisedDisks: () => world.promisedDisks,
    promisedUuid: () => world.promisedUuid,
    promisedId: () => world.promisedId,
    isRenamed: () => false,
    endStop: () => seen.steps.push("stop ended"),
    backingChain: (path) => immediately(() => world.chains.get(path)),
    imageDigest: (path) => immediately(() => world.digests.get(path)),
    readImage: ({ path }) => immediately(() => world.images.get(path) ?? { is: "unreadable" }),
    diskCapacity: () => immediately(() => world.capacityBytes),
    runningJobs: () => immediately(() => world.jobs),
    switches: {
      isInOwnJob: () => false,
      barriers: () => immediately(() => new Map([["/vm/db", world.barrier]])),
      firmwareStamp: () => immediately(() => undefined),
      onRecorded() {},
    },
    readHistory: () => immediately(() => world.history),
    installHistory: (_guest, history) =>
      immediately(() => {
        failIf("history");
        world.history = history;
      }),
    appliedPolicy: () => world.applied,
    digest: (text) => `${text.length}`,
    randomId: () => `r${++ids}`,
    ownAddresses: () => ["192.0.2.1"],
    *inspectDisks(sources) {
      if (world.inspectMs > 0) yield* sleep(time.timers, world.inspectMs);
      failIf("inspection");
      seen.inspections += 1;
      return sources.map(({ place }) => ({ path: place, ...(world.files.get(place) ?? world.disk) }));
    },
    readFirmware: (locations) =>
      immediately(() => {
        const { variables, isFirmwareShared: shared } = world;
        if (variables === undefined) return [];
        return locations.map((at) => ({ ...at, shared, ids: ["nvram"], ...(!shared && { files: { variables } }) }));
      }),
    watch(paths, changed) {
      failIf("watch");
      seen.watches.set(changed, paths);
      return () => void seen.watches.delete(changed);
    },
    publish(record) {
      seen.steps.push("published");
      seen.published.push(record);
    },
    recordChanged: () => seen.steps.push("changed"),
  });
  const settle = () => time.advance(100);
  const poll = (state = world.state) => {
    const active = state === "off" ? [] : [{ guest: "db1", isPaused: state === "paused" }];
    world.state = state;
    recorder.beforePoll(active);
    recorder.onPolled(active.map(({ guest }) => guest));
    settle();
  };
  const start = () => {
    world.state = "paused";
    world.view = { ...world.view, phase: "starting" };
    run(recorder.recordStart("db1"));
  };
  const change = () => {
    recorder.request("db1");
    settle();
  };
  const variables = () => records.get("db1")?.firmware[0]?.files?.variables;
  return { ...time, world, seen, records, recorder, settle, poll, start, change, variables };
}
