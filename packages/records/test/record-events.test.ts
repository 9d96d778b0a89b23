import { expect, test, vi } from "vitest";
import { RecordEvents } from "../src/record-events.ts";

function setUp() {
  const machines = {
    renames: { follow: vi.fn() },
    recorder: { request: vi.fn(), onArrived: vi.fn(), onPolicyChanged: vi.fn() },
    exchange: { onPolicyChanged: vi.fn() },
    replicas: { onPolicyChanged: vi.fn(), onRecordChanged: vi.fn() },
    readiness: { request: vi.fn(), onGuestsChanged: vi.fn(), onPeerDown: vi.fn(), onProtocolNote: vi.fn() },
  };
  return { ...machines, events: new RecordEvents(machines) };
}

test("only a live migration tells the recorder that a guest continues its recorded run", () => {
  const { events, recorder } = setUp();
  events.onProtocolNote({ level: "info", code: "CLAIMED", guest: "booted", text: "" });
  events.onProtocolNote({ level: "info", code: "MOVED", guest: "migrated", text: "" });
  expect(recorder.onArrived.mock.calls).toEqual([["migrated"]]);
});

test("a new policy renews the requests for records, the search for replicas and the readiness checks", () => {
  const { events, exchange, replicas, readiness } = setUp();
  events.onPolicyChanged();
  for (const each of [exchange.onPolicyChanged, replicas.onPolicyChanged, readiness.request])
    expect(each).toHaveBeenCalledOnce();
});

test("a guest is recorded when it is released, changes its state, is redefined or gets a record", () => {
  const { events, recorder, readiness } = setUp();
  events.onProtocolNote({ level: "info", code: "CLAIMED", guest: "claimed", text: "" });
  events.onProtocolNote({ level: "info", code: "RELEASED", guest: "released", text: "" });
  events.onLifecycleEvent("paused");
  events.onDefinitionChanged("edited");
  events.onRecordChanged("received");
  expect(recorder.request.mock.calls.flat()).toEqual(["released", "paused", "edited", "received"]);
  expect(readiness.request.mock.calls).toEqual([[["edited"]], [["received"]]]);
});

test("a renamed guest gets its record before its readiness is checked", () => {
  const { events, renames, readiness } = setUp();
  events.onPromisedGuestsChanged();
  expect(renames.follow).toHaveBeenCalledBefore(readiness.onGuestsChanged);
  renames.follow.mockClear();
  events.onRecordChanged("old");
  expect(renames.follow).toHaveBeenCalledBefore(readiness.request);
});

test("a guest is recorded as soon as a change of this host's claim is durable", () => {
  const { events, recorder } = setUp();
  events.onPersisted([
    { kind: "owned", guest: "claimed", value: null },
    { kind: "voter-register", guest: "another host's", value: null },
  ]);
  expect(recorder.request.mock.calls).toEqual([["claimed"]]);
});

test("every guest is checked immediately when a hypervisor is lost or returns", () => {
  const { events, readiness } = setUp();
  events.onHypervisorsChanged();
  expect(readiness.request.mock.calls).toEqual([[undefined, 0]]);
});
