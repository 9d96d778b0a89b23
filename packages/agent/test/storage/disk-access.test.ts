import { type GuestView, type HostSummary, type Mode, versionHost } from "@berth/claims";
import type { GuestPromise, ObservedDomain } from "@berth/model";
import { type Acquisition, DiskAccessError, runTool, type StorageBackend } from "@berth/storage";
import { describe, expect, test, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { DiskAccess, formerAddresses } from "../../src/storage/disk-access.ts";
import type { StoredRecord } from "../../src/storage/records/state-record-store.ts";

const diskXml = (name: string, more = "") => `<disk type='block'><source dev='/dev/${name}'/>${more}</disk>`;
const domainXml = (...disks: string[]) => `<domain><devices>${disks.join("")}</devices></domain>`;
const xml = domainXml(diskXml("a"));

/** The host's disks belong to the back end `inactive` until it has acquired them, and to `active` afterward. */
function setUp() {
  const runDir = testDirectory();
  const calls: string[] = [];
  const activated = new Set<string | undefined>();
  const state = {
    view: { owned: true, phase: "starting", claim: { epoch: 2 }, formerOwners: ["h1"] } as unknown as GuestView,
    leaseRemainingMs: 1_000,
    mode: "quorum" as Mode,
    record: undefined as StoredRecord | undefined,
    advice: [] as string[],
    onAcquire: async (_acquisition: Acquisition, _disk: string | undefined) => {},
    onRelease: async () => {},
  };
  const backend = (name: string) =>
    ({
      name,
      async acquire({ device }, acquisition) {
        calls.push(`acquire ${name} ${device?.id}`);
        await state.onAcquire(acquisition, device?.id);
        activated.add(device?.id);
      },
      async release({ device }) {
        await state.onRelease();
        calls.push(`release ${name} ${device?.id}`);
        if (name === "inactive") activated.delete(device?.id);
      },
      advise: async () => state.advice,
    }) satisfies Partial<StorageBackend> as unknown as StorageBackend;
  const [inactive, active] = [backend("inactive"), backend("active")];
  const startAgent = () =>
    new DiskAccess(
      {
        agent: { runDir },
        eventLog: { write: () => {} },
        network: { members: () => [] },
        policy: {
          promises: new Map([["db", { resources: {} } as GuestPromise]]),
          modeOf: () => state.mode,
          resolveVolume: undefined,
        },
        ownership: {
          guest: (guest) => (guest === "other" ? undefined : state.view),
          standing: () => ({ leaseRemainingMs: state.leaseRemainingMs }) as HostSummary,
        },
        records: { get: () => state.record },
        storageHost: { self: "h2", run: runTool, secret: async () => undefined },
      },
      {
        backends: [inactive, active],
        classify: ({ place }) => {
          const id = place.slice("/dev/".length);
          const location = { device: { id, layers: [] } };
          return { backend: activated.has(id) ? active : inactive, location, identity: id };
        },
      },
    );
  return { access: startAgent(), startAgent, state, calls, activated };
}

const start = (access: DiskAccess, definition = xml) => access.use("db", "start", (acquire) => acquire(definition));

/** Delivers a poll result and waits for the work that it triggers. */
async function poll(access: DiskAccess, domain?: Partial<ObservedDomain>, beganMs = performance.now() + 1) {
  await access.onPolled({ domains: domain ? [{ name: "db", ...domain } as ObservedDomain] : [] }, beganMs);
  await new Promise(setImmediate);
}

const acquired = ["acquire inactive a", "acquire active a"];
const released = ["release active a", "release inactive a"];

describe("acquire", () => {
  test("reclassifies a disk, calls each back end once per start, and is undone in reverse order", async () => {
    const { access, calls } = setUp();
    await access.use("db", "start", (acquire) => acquire(xml).then(() => acquire(xml)));
    await poll(access, { state: "running" });
    expect(calls).toEqual(acquired);
    await poll(access);
    await poll(access);
    expect(calls).toEqual([...acquired, ...released]);
    expect(access.keeper.holds("db")).toBe(false);
  });

  test("skips plain files, read-only and shareable disks, and guests without a promise or claim", async () => {
    const { access, calls } = setUp();
    const file = "<disk type='file'><source file='/srv/c'/></disk>";
    await start(access, domainXml(diskXml("a", "<readonly/>"), diskXml("b", "<shareable/>"), file));
    await access.use("other", "migration", (acquire) => acquire(xml));
    expect(calls).toEqual([]);
  });

  test("handles disks in parallel, fails with the tool's error once all have finished, and releases all", async () => {
    const { access, calls, state } = setUp();
    const hasFailed = Promise.withResolvers<void>();
    state.onAcquire = async (_acquisition, disk) => {
      if (disk === "a") return hasFailed.promise;
      setImmediate(hasFailed.resolve);
      throw new Error("Volume group not found");
    };
    const error = await start(access, domainXml(diskXml("a"), diskXml("b"))).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(DiskAccessError);
    expect(error).toMatchObject({ message: "its disk /dev/b cannot be acquired: Volume group not found" });
    await poll(access);
    expect(calls.filter((call) => call.startsWith("release")).sort()).toEqual([...released, "release inactive b"]);
  });

  test("gets the former owners and a valid claim for a failover, but neither for a migration", async () => {
    const { access, state } = setUp();
    const seen = new Set<string>();
    state.onAcquire = async ({ purpose, formerOwners, requireClaim }) => {
      seen.add(`${purpose} from [${formerOwners}]`);
      requireClaim();
    };
    await start(access);
    await expect(access.use("db", "migration", (acquire) => acquire(xml))).rejects.toThrow("no valid claim");
    expect([...seen]).toEqual(["start from [h1]", "migration from []"]);
  });

  test("loses its claim if the caller abandons it, and is released once it has finished", async () => {
    const { access, calls, state } = setUp();
    const [begun, slow] = [Promise.withResolvers<Acquisition>(), Promise.withResolvers<void>()];
    state.onAcquire = (acquisition) => {
      begun.resolve(acquisition);
      return slow.promise;
    };
    await access.use("db", "start", (acquire) => Promise.race([acquire(xml), begun.promise]));
    expect((await begun.promise).requireClaim).toThrow("no valid claim");
    await poll(access);
    expect(calls).toEqual(["acquire inactive a"]);
    slow.resolve();
    await vi.waitFor(() => poll(access).then(() => expect(calls).toEqual([...acquired, ...released])));
  });
});

describe("release", () => {
  test("happens for a guest that stopped while no agent was running", async () => {
    const { access, startAgent, calls } = setUp();
    await start(access);
    await poll(startAgent());
    expect(calls).toEqual([...acquired, ...released]);
  });

  test("covers the disks of an adopted guest, but not those of a guest that another host owns", async () => {
    for (const owned of [true, false]) {
      const { access, calls, state, activated } = setUp();
      activated.add("a");
      Object.assign(state, { record: { xml }, view: { owned } });
      await poll(access, { state: "running" });
      await poll(access, { state: "shutoff" });
      expect(calls).toEqual(owned ? ["release active a"] : []);
    }
  });

  test("completes before a clean stop is reported, and before the next start", async () => {
    const { access, calls, state } = setUp();
    await start(access);
    const slow = Promise.withResolvers<void>();
    state.onRelease = () => slow.promise;
    Object.assign(state.view, { phase: "stopping" });
    const polled = access.onPolled({ domains: [] }, performance.now() + 1).then(() => calls.length);
    const started = start(access);
    setImmediate(slow.resolve);
    expect(await polled).toBeGreaterThanOrEqual(4);
    await started;
    expect(calls).toEqual([...acquired, ...released, ...acquired]);
  });

  test("that fails produces a warning and is retried later", async () => {
    const { access, calls, state } = setUp();
    await start(access);
    state.onRelease = () => Promise.reject(new Error("Logical volume in use"));
    await poll(access);
    expect(access.warnings.get("db")).toBe("its disk /dev/a cannot be released: Logical volume in use");
    state.onRelease = async () => {};
    await poll(access);
    expect(calls).toEqual(acquired);
    await poll(access, undefined, performance.now() + 11_000);
    expect(calls).toEqual([...acquired, ...released]);
    expect(access.warnings.size).toBe(0);
  });
});

describe("a warning", () => {
  test("lasts until the back end has no more advice", async () => {
    const { access, state } = setUp();
    Object.assign(state, { advice: ["install it"], onAcquire: async ({ warn }: Acquisition) => warn("no tool") });
    await start(access);
    await poll(access, { state: "running" }, performance.now() + 400_000);
    expect(access.warnings.get("db")).toBe("no tool");
    state.advice = [];
    await poll(access, { state: "running" }, performance.now() + 800_000);
    expect(access.warnings.size).toBe(0);
  });

  test("shows the back end's advice when the guest pauses on an I/O error", async () => {
    const { access, state } = setUp();
    state.advice = ["the key is weak"];
    await start(access);
    await poll(access, { state: "running" });
    expect(access.warnings.size).toBe(0);
    await poll(access, { state: "paused", cause: "io-error" });
    expect(access.warnings.get("db")).toBe("the key is weak");
  });
});

test("identifies former owners by their listed and recorded addresses, except those that this host also has", () => {
  const members = [
    { hostId: "h1", addresses: ["/ip4/192.0.2.1/tcp/7946", "/dns4/h1.example/tcp/7946"] },
    { hostId: "h3", addresses: ["/ip4/192.0.2.3/tcp/7946"] },
  ];
  const record = { host: versionHost("h1"), addresses: ["fd00::1", "192.168.122.1"] };
  expect(formerAddresses(["h1"], members, record, ["192.168.122.1"])).toEqual(["192.0.2.1", "fd00::1"]);
  expect(formerAddresses(["h3"], members, record, [])).toEqual(["192.0.2.3"]);
});
