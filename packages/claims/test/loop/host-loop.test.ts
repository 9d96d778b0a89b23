import { expect, test } from "vitest";
import type { ExtenderReport } from "../../src/base/extender-types.ts";
import type { Ready } from "../../src/base/ready.ts";
import { HostLoop, stuckMs } from "../../src/loop/host-loop.ts";

const feedUntil = (bootMs: number, ...guests: string[]) => ({ deadline: { bootMs, monoMs: bootMs }, guests });
const grantTo = (host: string) => ({ kind: "grant", grant: { host } });

/** Returns a host loop whose write of a voter's promise is still pending. */
function busyVoter() {
  const done: string[] = [];
  const writes: (() => void)[] = [];
  const calls: string[] = [];
  const reports: ExtenderReport[] = [];
  let ready = {};
  const now = { bootMs: 0, monoMs: 0 };
  const loop = new HostLoop({
    machine: { step: ({ kind }) => void calls.push(kind), takeReady: () => ready as Ready },
    ports: {
      now: () => {
        calls.push("clock");
        return now;
      },
      takeReports: () => {
        calls.push("reports");
        return reports.splice(0);
      },
      persist: (_, written) => writes.push(written),
      stored: () => {},
      wakeAt: () => {},
      feed: ({ deadline, guests }) => done.push(`feed ${deadline.bootMs} [${guests}]`),
      beginAction: ({ kind, guest }) => done.push(`${kind} ${guest}`),
      log: () => {},
      commandExtender: (command) =>
        done.push(
          `${command.kind} ${"grant" in command ? command.grant.host : "host" in command ? command.host : "all"}`,
        ),
      failed: (error) => expect.unreachable(String(error)),
      send: ({ message }) => done.push(message.kind),
    },
  });
  const emit = (batch: object) => {
    ready = { notes: [], act: [], persist: [], send: [], ...batch };
    loop.handle({ kind: "wake" });
  };
  const emitMessage = (kind: string, ...records: string[]) =>
    emit({ persist: records.map((record) => ({ kind: record, host: "h2" })), send: [{ to: "h2", message: { kind } }] });
  emit({ feed: feedUntil(100, "old") });
  emitMessage("prepare-reply", "voter-register");
  done.length = 0;
  return { now, done, writes, calls, reports, emit, answer: emitMessage };
}

test("renewals and their replies overtake pending claim writes, exactly once, and no other message does", () => {
  const { done, writes, answer: emitMessage } = busyVoter();
  emitMessage("accept-reply");
  emitMessage("renew-reply");
  emitMessage("renew", "owned");
  expect(done).toEqual(["renew-reply", "renew"]);
  for (const written of writes) written();
  expect(done).toEqual(["renew-reply", "renew", "prepare-reply", "accept-reply"]);
});

test("a suspend overtakes pending writes, but not an earlier action on its guest", () => {
  const { done, writes, emit } = busyVoter();
  emit({ act: [{ kind: "resume", guest: "web1" }] });
  emit({ act: ["web1", "web2"].map((guest) => ({ kind: "suspend", guest })) });
  expect(done).toEqual(["suspend web2"]);
  for (const written of writes) written();
  expect(done).toEqual(["suspend web2", "prepare-reply", "resume web1", "suspend web1"]);
});

test("a new deadline overtakes pending writes with the old guest list, and no overtaken batch reverts it", () => {
  const { done, writes, emit } = busyVoter();
  emit({ persist: [{ kind: "owned" }], feed: feedUntil(100, "old", "new") });
  emit({ persist: [{ kind: "owned" }], feed: feedUntil(200, "new") });
  expect(done).toEqual(["feed 200 [old]"]);
  for (const written of writes) written();
  expect(done).toEqual(["feed 200 [old]", "prepare-reply", "feed 200 [old,new]", "feed 200 [new]"]);
});

test("the fence of one host delays no reply to another, and no renewal of this host", () => {
  const { done, emit, answer: emitMessage } = busyVoter();
  emit({ persist: [{ kind: "voter-host", host: "h3" }] });
  emitMessage("renew-reply");
  emitMessage("renew", "voter-host");
  expect(done).toEqual(["revoke h3", "renew-reply", "revoke h2", "renew"]);
});

test("a host whose disk is stuck stops renewing after a minute", () => {
  const { now, done, answer: emitMessage } = busyVoter();
  now.bootMs = stuckMs;
  emitMessage("renew");
  now.bootMs += 1;
  emitMessage("renew");
  expect(done).toEqual(["renew"]);
});

test("a new identity delays this host's renewals, but not its voter's replies", () => {
  const { done, writes, answer: emitMessage } = busyVoter();
  emitMessage("renew", "identity");
  emitMessage("renew");
  emitMessage("renew-reply");
  expect(done).toEqual(["renew-reply"]);
  for (const written of writes) written();
  expect(done.filter((each) => each === "renew")).toHaveLength(2);
});

test.each(["voter-host", "voter-active", "config"])(
  "a renewal reply waits for a pending write of %s in its own or an earlier batch",
  (record) => {
    const { done, writes, answer: emitMessage } = busyVoter();
    const replies = () => done.filter((each) => each === "renew-reply");
    emitMessage("renew-reply", record);
    emitMessage("renew-reply");
    expect(replies()).toEqual([]);
    for (const written of writes) written();
    expect(replies()).toHaveLength(2);
  },
);

test.each([
  [{ kind: "voter-host", host: "h2" }, ["revoke h2", "prepare-reply", "grant h3"]],
  [{ kind: "voter-sealed" }, ["revoke all", "prepare-reply"]],
])("%o revokes the lease extender's grants before it is durable, including queued grants", (record, expected) => {
  const { done, writes, emit } = busyVoter();
  emit({ persist: [{ kind: "voter-disk" }], keeper: [grantTo("h2"), grantTo("h3")] });
  emit({ persist: [record] });
  expect(done).toEqual(expected.slice(0, 1));
  for (const written of writes) written();
  expect(done).toEqual(expected);
});

test("the lease extender's reports are read after the clock, and applied before the event", () => {
  const { calls, reports, emit } = busyVoter();
  calls.length = 0;
  reports.push({ kind: "own", bootId: "b", inc: 1, deadline: { bootMs: 1, monoMs: 1 } });
  emit({});
  expect(calls).toEqual(["clock", "reports", "leases-extended", "wake"]);
});
