import type { AgentNotice } from "@berth/p2p/agent-notice";
import { noticeSchema } from "@berth/p2p/schemas/notice-schema";
import { isNoticeAllowed } from "@berth/p2p/transport/notice-parts";
import { expect, test } from "vitest";
import { guestPromise } from "../../../../../test/support/guest-promise.ts";
import { testDirectory } from "../../../../../test/support/test-directory.ts";
import { RecordExchange } from "../../../src/storage/records/record-exchange.ts";
import { StateRecordStore, type StoredRecord } from "../../../src/storage/records/state-record-store.ts";
import { deliver, hostContext, peer } from "../../core/host-context.ts";
import { disk, record, tpm, uuid } from "./records.ts";

/** h2's policy names db1 without defining it. Its peers are the owner h1, a witness, and a host on an older release. */
function exchange() {
  const stateDir = testDirectory();
  const context = hostContext();
  const { network, peers, policy, sent } = context;
  policy.promises = new Map([["db1", guestPromise("db1", { state: "running" })]]);
  peers.push(peer("h1"), peer("witness"), peer("old"));
  const send = network.sendNotice;
  network.sendNotice = (to, notice) =>
    to === "old" && ["state-record", "state-want"].includes(notice.kind)
      ? { kind: "dropped", reason: "unsupported" }
      : send(to, notice);
  const claim = { owner: "h1", inc: 1, epoch: 4, runId: "r" };
  const members = peers.map(({ member: { hostId } }) => ({ hostId, hypervisor: hostId !== "witness" }));
  const records = new StateRecordStore({ stateDir });
  const service = new RecordExchange({
    ...context,
    records,
    membership: { members: { members } as never },
    ownership: { gossip: () => [], guest: (guest) => ({ guest, phase: "idle", owned: false, reason: "", claim }) },
  });
  const receive = async (from: string, notice: AgentNotice) => {
    deliver(service, from, notice);
    await records.settled();
  };
  return {
    ...context,
    service,
    records,
    receive,
    claim,
    to: (host: string) => sent.filter(({ to }) => to === host).map(({ notice }) => notice),
  };
}

const noticeOf = ({ applied: _, ...rest }: StoredRecord): AgentNotice => ({ kind: "state-record", record: rest });

test("sends hosts the full record, witnesses one without firmware state, earlier releases the definition, and observers nothing", () => {
  const { service, to } = exchange();
  const made = record({ disks: [disk("/vm/db")], firmware: [tpm({ files: { permall: "c2VjcmV0" } })] });
  service.publish(made);
  expect(to("h1").map((notice) => noticeSchema.parse(notice))).toEqual([noticeOf(made)]);
  expect(to("witness")).toEqual([noticeOf({ ...made, firmware: [tpm()] })]);
  expect(to("old")).toEqual([{ kind: "definition", guest: "db1", uuid, epoch: 1, xml: made.xml }]);
  expect(isNoticeAllowed("observer", noticeOf(made))).toBe(false);
});

test("ignores a record for a guest that the policy does not name, or whose XML defines another guest", async () => {
  const { receive, records, logged } = exchange();
  await receive("h1", noticeOf(record({ guest: "made-up" })));
  await receive("h1", noticeOf(record({ xml: record({ guest: "other" }).xml })));
  expect([records.get("made-up"), records.get("db1")]).toEqual([undefined, undefined]);
  expect(logged).toMatchObject([{ code: "DEFINITION", guest: "db1" }]);
});

test("requests newer records from the owner, and firmware state that a witness's copy lacks", async () => {
  const { service, receive, to } = exchange();
  await receive("witness", noticeOf(record({ firmware: [tpm()] })));
  service.tick();
  await receive("h1", noticeOf(record({ firmware: [tpm({ files: {} })] })));
  service.tick();
  const requested = [[{ guest: "db1" }], [{ guest: "db1", held: { epoch: 1, serial: 1, host: "h1" } }]];
  expect(to("h1")).toEqual(requested.map((guests) => ({ kind: "state-want", guests })));
  service.onPeerUp("old");
  expect(to("old")).toEqual([{ kind: "definition-want", guests: ["db1"] }]);
});

test("responds to a request only with a newer record", async () => {
  const { records, receive, to } = exchange();
  await records.offer(record({ serial: 2 }));
  for (const serial of [2, 1])
    await receive("h1", { kind: "state-want", guests: [{ guest: "db1", held: { epoch: 1, serial, host: "h1" } }] });
  expect(to("h1")).toEqual([noticeOf(record({ serial: 2 }))]);
});

test("accepts a definition from an earlier release for a newer epoch, and for the same epoch only from the owner", async () => {
  const { records, receive, claim } = exchange();
  claim.owner = "old";
  const offer = async (from: string, epoch: number, label: string) => {
    await receive(from, { kind: "definition", guest: "db1", uuid, epoch, xml: `${record().xml}<!--${label}-->` });
    return /<!--(.*)-->/.exec(records.get("db1")?.xml ?? "")?.[1];
  };
  await records.offer(record({ epoch: 3, disks: [disk("/vm/db")] }));
  expect(await offer("h1", 4, "first")).toBe("first");
  expect(records.get("db1")?.disks).toEqual([]);
  expect(await offer("h1", 4, "relayed")).toBe("first");
  expect(await offer("old", 3, "stale")).toBe("first");
  expect(await offer("old", 4, "changed")).toBe("changed");
});
