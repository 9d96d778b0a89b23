import { readFileSync } from "node:fs";
import { matchesGlob } from "node:path";
import { volumeName } from "@berth/domain-xml";
import { slots } from "@berth/storage/volumes";
import { expect, it } from "vitest";

const rules = readFileSync(new URL("../../../deploy/udev.rules", import.meta.url), "utf8");

/** Whether `name` matches the pattern that follows `key` in the rules. */
function matches(key: string, name: string): boolean {
  const [pattern = ""] = rules.slice(rules.indexOf(`${key}"`) + key.length + 1).split('"');
  return pattern.split("|").some((each) => matchesGlob(name, each));
}

it("covers every logical volume of a pool, and none of the host's own", () => {
  const volumes = [false, true].map((isMoved) => volumeName("my.db", "vda", "0123abcd-0000", isMoved));
  const ours = volumes.flatMap((name) => [name, `${name}-meta`, `${name}-draft`]);
  const others = ["", "root", "berth", "berth-state", "berth-var-lib-data"];
  expect([...ours, ...others].filter((name) => matches("ENV{DM_LV_NAME}!=", name))).toEqual(ours);
});

it("covers exactly the DRBD minors of the pools", () => {
  const minors = Array.from({ length: 5_000 }, (_, minor) => minor);
  expect(minors.filter((minor) => matches("KERNEL==", `drbd${minor}`))).toEqual(
    minors.slice(slots.firstMinor, slots.firstMinor + slots.count),
  );
});
