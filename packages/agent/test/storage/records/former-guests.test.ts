import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { HostEvent, PromisedGuest, ReceivedEntry } from "@berth/claims";
import type { Observation, ObservedDomain } from "@berth/model";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../../test/support/test-directory.ts";
import { retentionMsOf } from "../../../src/daemon/start-agent.ts";
import { AppliedDefinitions } from "../../../src/guests/definitions/applied-definitions.ts";
import { FormerGuests } from "../../../src/storage/records/former-guests.ts";
import { StateRecordStore, type StoredRecord } from "../../../src/storage/records/state-record-store.ts";
import { hostContext, peer } from "../../core/host-context.ts";
import { disk, record, tpm, uuid } from "./records.ts";

const dayMs = 86_400_000;

function host() {
  const stateDir = testDirectory();
  const context = hostContext("h1");
  context.policy.inForce = { ...context.policy.inForce, generation: 1 };
  context.domains.observation = { what: {} as Observation, bootMs: 0 };
  const records = new StateRecordStore({ stateDir });
  const gossip: ReceivedEntry[] = [];
  const handled: HostEvent[] = [];
  const service = new FormerGuests({
    ...context,
    records,
    config: { stateDir },
    retentionMs: dayMs,
    ownership: { gossip: () => gossip, guest: () => undefined },
    protocol: { handle: (event) => void handled.push(event) },
  });
  const advance = async (ms: number) => {
    await service.check();
    context.time.ms += ms;
    await service.check();
  };
  const file = (name: string) => {
    writeFileSync(join(stateDir, name), "data");
    return join(stateDir, name);
  };
  const stored = () => new StateRecordStore({ stateDir }).guests;
  return {
    ...context,
    stateDir,
    records,
    gossip,
    handled,
    service,
    pass: advance,
    file,
    stored,
    gone: join(stateDir, "gone"),
  };
}

type Host = ReturnType<typeof host>;

test("discards a record one day after the guest's last disk is gone", async () => {
  const h = host();
  const path = h.file("disk");
  await h.records.offer(record({ disks: [disk(path), disk(h.gone)] }));
  await h.pass(400 * dayMs);
  rmSync(path);
  await h.pass(dayMs - 1);
  expect(h.stored()).toEqual(["db1"]);
  expect(h.records.guests).toEqual(["db1"]);
  await h.pass(1);
  expect(h.stored()).toEqual([]);
  expect(h.records.guests).toEqual([]);
  expect(h.logged).toEqual([]);
});

test("restarts the retention period if the disk reappears", async () => {
  const h = host();
  await h.records.offer(record({ disks: [disk(h.gone)] }));
  await h.pass(dayMs / 2);
  h.file("gone");
  await h.service.check();
  rmSync(h.gone);
  await h.pass(dayMs - 1);
  expect(h.stored()).toEqual(["db1"]);
});

const withDisk = (path: string) =>
  `<domain><devices><disk type='file' device='disk'><source file='${path}'/><target dev='vda'/></disk></devices></domain>`;

test.each<[string, (h: Host) => Partial<StoredRecord>]>([
  ["its TPM state exists", (h) => ({ firmware: [tpm({ path: h.file("tpm") })] })],
  ["the image that the policy named exists", (h) => ({ policy: { stated: withDisk(h.file("base")) } })],
  ["its share is not mounted", (h) => ({ disks: [disk(h.gone, { shared: true })] })],
  [
    "its pool does not respond",
    () => ({ disks: [disk("", { source: { type: "volume", place: "pool/db1", servers: [] } })] }),
  ],
  [
    "only QEMU can see its disk",
    () => ({ disks: [disk("", { source: { type: "network", protocol: "rbd", place: "rbd/db1", servers: [] } })] }),
  ],
])("keeps a record while %s", async (_why, change) => {
  const h = host();
  await h.records.offer(record({ disks: [disk(h.gone)], ...change(h) }));
  await h.pass(400 * dayMs);
  expect(h.stored()).toEqual(["db1"]);
});

test.each<[string, (h: Host) => unknown]>([
  ["the policy names the guest", (h) => Object.assign(h.policy, { guests: new Map([["db1", {} as PromisedGuest]]) })],
  ["the policy has an error", (h) => Object.assign(h.policy.inForce, { bad: true })],
  ["the guest is defined", (h) => Object.assign(h.domains, { byName: new Map([["db1", {} as ObservedDomain]]) })],
  ["the hypervisor does not respond", (h) => Object.assign(h.domains, { problem: "it hangs" })],
  ["a member is down", (h) => h.peers.push(peer("h2", { state: "down" }))],
  [
    "a peer reports the guest",
    (h) => h.gossip.push({ entry: { body: { kind: "guest", guest: "db1" } } } as ReceivedEntry),
  ],
])("keeps even a record without disks while %s", async (_why, change) => {
  const h = host();
  await h.records.offer(record());
  change(h);
  await h.pass(400 * dayMs);
  expect(h.stored()).toEqual(["db1"]);
});

test("keeps a record that arrives while its predecessor is being discarded", async () => {
  const h = host();
  const old = record();
  await h.records.offer(old);
  await Promise.all([h.records.discard([old]), h.records.offer(record({ serial: 2 }))]);
  expect(new StateRecordStore(h).get("db1")?.serial).toBe(2);
});

test("reports remaining domains and records to the protocol, but not while the hypervisor is unresponsive", async () => {
  const h = host();
  await h.records.offer(record());
  h.domains.byName = new Map([["web", { uuid } as ObservedDomain]]);
  h.service.tick();
  h.domains.problem = "it hangs";
  h.service.tick();
  expect(h.handled).toEqual([{ kind: "remains", guests: ["web", "db1"] }]);
});

test("lists the guest of a damaged record", () => {
  const h = host();
  h.file("definitions/db%2E1.definition");
  expect(h.stored()).toEqual(["db.1"]);
});

test("discards the applied definition of a manually undefined guest after a day, but not a network's", async () => {
  const h = host();
  const applied = new AppliedDefinitions(h);
  const put = (id: string, xml: string) => applied.put(id, { stated: xml, applied: xml });
  for (const name of ["former", "defined", "promised"]) put(name, `<domain><name>${name}</name></domain>`);
  put("net", "<network><name>net</name></network>");
  h.domains.byName = new Map([["defined", { uuid: "defined" } as ObservedDomain]]);
  h.policy.guests = new Map([["promised", {} as PromisedGuest]]);
  await h.pass(dayMs);
  expect(readdirSync(join(h.stateDir, "applied")).sort()).toEqual(
    ["defined", "net", "promised"].map((id) => `${id}.definition`),
  );
});

test("retains records for a day unless BERTH_TEST_RETENTION sets a number of seconds", () => {
  expect([retentionMsOf({}), retentionMsOf({ BERTH_TEST_RETENTION: "2" })]).toEqual([dayMs, 2_000]);
  expect(() => retentionMsOf({ BERTH_TEST_RETENTION: "0" })).toThrow("BERTH_TEST_RETENTION");
});
