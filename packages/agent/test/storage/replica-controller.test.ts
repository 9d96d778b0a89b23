import type { HostEvent, RecordedReplicas, StateVersion } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { ClassifiedDisk, ReplicationState, StorageHost } from "@berth/storage";
import { expect, test, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { GuestMetadata } from "../../src/storage/records/guest-metadata.ts";
import { StateRecordStore } from "../../src/storage/records/state-record-store.ts";
import { StateRecorder } from "../../src/storage/records/state-recorder.ts";
import { ReplicaController } from "../../src/storage/replica-controller.ts";
import { ReplicaReader } from "../../src/storage/replica-reader.ts";
import { ReplicaRejoin } from "../../src/storage/replica-rejoin.ts";

const uuid = "be570000-0000-4000-8000-000000000001";
const disk = "<disk type='block' device='disk'><source dev='/dev/drbd0'/><target dev='vda'/></disk>";
const xml = `<domain><name>db</name><uuid>${uuid}</uuid><devices>${disk}</devices></domain>`;
const fromH1 = { epoch: 1, serial: 4, host: "h1" };

async function storeWith(pair: Partial<RecordedReplicas> | undefined) {
  const stateDir = testDirectory();
  const records = new StateRecordStore({ stateDir });
  const replicas = [{ resource: "r", config: 1, ...pair }];
  if (pair)
    await records.offer({ ...fromH1, guest: "db", uuid, xml, disks: [], firmware: [], replicas, applied: false });
  return { stateDir, records };
}

/** h2 has claimed `db` after h1. The kernel and the voters are faked; `test/storage` uses real ones. */
async function h2(pair: Partial<RecordedReplicas> | undefined) {
  const { stateDir, records } = await storeWith(pair);
  const state = {
    role: "secondary" as ReplicationState["role"],
    isInSync: false,
    owner: "h2",
    mode: "quorum",
    waiver: "",
    record: pair && { version: fromH1 as StateVersion, isPending: false },
  };
  const rejoined: boolean[] = [];
  const backend = {
    replication: async () => ({
      resource: "r",
      role: state.role,
      isUpToDate: true,
      peer: { isInSync: state.isInSync },
    }),
    rejoin: async (_location: unknown, _host: unknown, isStale: boolean) => void rejoined.push(isStale),
  };
  const view = () => {
    const owned = state.owner === "h2";
    return { owned, phase: "starting", claim: { owner: state.owner, epoch: owned ? 2 : 1 }, record: state.record };
  };
  const deps = {
    config: { stateDir },
    home: { self: "h2" },
    records,
    eventLog: { write() {} },
    policy: {
      promises: new Map([["db", { resources: {}, state: "running" }]]),
      modeOf: () => state.mode,
      inForce: { generation: 1 },
    },
    domains: { byName: new Map<string, object>(), observation: {}, isReachable: true },
    ownership: {
      guest: view,
      owns: () => view().owned,
      standing: () => ({ config: { number: 1 }, leaseRemainingMs: 1 }),
    },
    hypervisors: {
      hasMemory: () => false,
      of: async () => ({ domainXml: async () => ({ texts: new Map([["db", xml]]), refused: new Map() }) }),
    },
    recordExchange: { publish() {} },
    events: { emit: () => controller.onRecordChanged("db") },
    protocol: {
      handle(event: HostEvent) {
        if (event.kind === "recorded") state.record = { version: event.version, isPending: true };
      },
    },
    startCheck: {
      recordOf: (guest: string) => records.get(guest),
      waiver: () => state.waiver || undefined,
      enforce(_guest: string, { obstacle }: { obstacle?: string }) {
        if (obstacle !== undefined && state.waiver === "") throw new AgentError("REFUSED", obstacle);
      },
    },
    diskAccess: {
      keeper: { holds: () => false, isPreparing: () => false, whileIdle: (_guest: string, work: unknown) => work },
    },
    replicaReader: new ReplicaReader({} as StorageHost, () => ({ backend, location: {} }) as unknown as ClassifiedDisk),
  };
  const controller: ReplicaController = new ReplicaController({
    ...deps,
    recorder: new StateRecorder({ ...deps, metadata: new GuestMetadata(deps as never) } as never),
  } as never);
  return {
    keeper: controller,
    state,
    rejoined,
    domains: deps.domains.byName,
    rejoin: new ReplicaRejoin({ ...deps, replicas: controller } as never),
    stored: () => new StateRecordStore({ stateDir }).get("db"),
    async confirm() {
      await vi.waitFor(() => expect(state.record?.isPending).toBe(true));
      Object.assign(state.record ?? {}, { isPending: false });
    },
    /** Simulates a start with a DRBD promotion, which proceeds without the peer only if the handler agrees. */
    start: () =>
      controller.guard("db", async () => {
        let response = state.isInSync ? undefined : await controller.fencePeer("r");
        while (response?.kind === "pending") response = await controller.fencePeer("r");
        if (response?.kind === "refused") throw new Error(response.why);
        state.role = "primary";
      })(xml),
  };
}

test("delays a promotion without the peer until the sole current replica is recorded on disk and at a majority", async () => {
  const host = await h2({});
  const started = host.start();
  await vi.waitFor(() => expect(host.state.record?.isPending).toBe(true));
  expect(host.state.role).toBe("secondary");
  // The definition is still h1's and has yet to be restored.
  expect(host.stored()).toMatchObject({ epoch: 2, host: "h2", xml, applied: false, replicas: [{ only: "h2" }] });
  await host.confirm();
  await started;
  expect(host.state.role).toBe("primary");
});

test("records both replicas as current once the resync has finished", async () => {
  const host = await h2({});
  await Promise.all([host.start(), host.confirm()]);
  host.state.isInSync = true;
  host.keeper.tick();
  await vi.waitFor(() => expect(host.stored()?.replicas).toEqual([{ resource: "r", config: 1 }]));
});

test("refuses a stale replica in the readiness check and at the start, unless an operator accepts its data", async () => {
  const host = await h2({ only: "h1" });
  const why = "its replica on h2 is out of date; the data is on h1";
  expect((await host.keeper.obstacles(["db"])).get("db")).toBe(why);
  await expect(host.start()).rejects.toThrow(why);
  host.state.waiver = "root accepted other data";
  await Promise.all([host.start(), host.confirm()]);
  expect(host.stored()?.replicas).toMatchObject([{ only: "h2" }]);
});

test("requires the peer for the first start, and writes the first record before the guest runs", async () => {
  const host = await h2(undefined);
  await expect(host.start()).rejects.toThrow("may be out of date");
  host.state.isInSync = true;
  await host.start();
  expect(host.stored()).toMatchObject({ uuid, replicas: [{ resource: "r", config: 1 }] });
});

test.each([
  ["discards a stale replica", { only: "h1" }, "shutoff", true],
  ["keeps a current replica", {}, "shutoff", false],
  ["keeps a stale replica that a guest's process still uses", { only: "h1" }, "paused", false],
])("rejoining the peer %s", async (_title, pair, state, isStale) => {
  const host = await h2(pair);
  host.state.owner = "h1";
  host.domains.set("db", { name: "db", state });
  host.rejoin.tick();
  await vi.waitFor(() => expect(host.rejoined).toEqual([isStale]));
});
