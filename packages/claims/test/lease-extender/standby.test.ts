import { expect, test } from "vitest";
import { type DurableRecord, type Extension, profiles, type StandbyCharter } from "../../src/index.ts";
import { Standby } from "../../src/lease-extender/standby.ts";
import { CharterKeeper } from "../../src/loop/charter-keeper.ts";

const config = { number: 1, voters: [{ voter: "v1", host: "h1" }], profile: profiles.lan };
const known = (inc: number, fenced: number): DurableRecord => ({
  kind: "voter-host",
  host: "h2",
  value: { inc, nonce: "n", fenced },
});

function voter(disk = "v1") {
  let charter: StandbyCharter | undefined;
  const durable: DurableRecord[] = [
    { kind: "voter-disk", value: { voter: disk } },
    { kind: "voter-active", value: { cfg: 1 } },
    known(2, 1),
  ];
  const publish = (published: StandbyCharter) => {
    charter = published;
  };
  const keeper = new CharterKeeper(publish, { kind: "start", durable, config, bootId: "b", nonce: "n" });
  const nothing = () => undefined;
  const standby = new Standby({
    ...{
      wakeAt: nothing,
      publish: nothing,
      send: nothing,
      killTools: () => false,
      readFeed: nothing,
      probe: nothing,
      log: nothing,
    },
    now: () => ({ bootMs: 0, monoMs: 0 }),
    isAgentOnDuty: () => false,
    readCharter: () => charter,
  });
  const grants = (changes: Partial<Extension> = {}, from = "h2") =>
    standby.receive(from, { kind: "extend", cfg: 1, inc: 2, nonce: "n", life: 1, attempt: 1, ...changes }) !==
    undefined;
  return { keeper, grants };
}

test("a standby grants only the stored incarnation, nonce and configuration of a known host", () => {
  const { grants } = voter();
  expect(grants()).toBe(true);
  expect([{ inc: 1 }, { inc: 3 }, { nonce: "clone" }, { cfg: 2 }].filter((changes) => grants(changes))).toEqual([]);
  expect(grants({}, "h3")).toBe(false);
});

test("a standby grants nothing for a disk that the configuration does not name", () => {
  expect(voter("wiped").grants()).toBe(false);
});

test.each<[string, DurableRecord]>([
  ["a fence", known(2, 2)],
  ["a newer incarnation", known(3, 2)],
  ["a seal", { kind: "voter-sealed", value: { ...config, number: 2 } }],
  ["a new configuration", { kind: "config", value: { ...config, number: 2 } }],
])("%s ends the grants before it is written", (_, record) => {
  const { keeper, grants } = voter();
  keeper.beforeWrite([record]);
  expect(grants()).toBe(false);
  keeper.afterWrite([record]);
  expect(grants()).toBe(false);
});

test("a new incarnation is granted only once it is durable", () => {
  const { keeper, grants } = voter();
  const records = [known(3, 2)];
  keeper.beforeWrite(records);
  expect(grants({ inc: 3 })).toBe(false);
  keeper.afterWrite(records);
  expect(grants({ inc: 3 })).toBe(true);
});
