import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { operations, undrawnCommands } from "./operations.ts";
import { failuresOf, runSequences } from "./run.ts";
import { drawSequence, faultOf, parseSequence } from "./sequences.ts";

/** Each of these once ended with other state than the twin's, with the guest off, or could not be compared. */
const regressions = [
  "bios full shared overlay write commit release",
  "bios placement shared overlay commit destroy",
  "bios placement shared write overlay pull migrate",
  "bios full shared snapshot overlay write revert release",
  "bios placement shared snapshot write checkpoint migrate revert",
  "uefi full shared backup release incremental-backup",
  "uefi full shared stop restore-variables restore-disk start-elsewhere",
  "uefi full shared set-variable migrate stop rename release",
  "bios full shared eject resize-memory migrate destroy",
  "bios placement shared snapshot begin-backup power-cut backup",
  "bios full shared overlay overlay write begin-commit power-cut",
].map(parseSequence);

test("guests of a fleet equal their twins on plain libvirt", { timeout: 400_000 }, async () => {
  const drawn = Array.from({ length: 20 }, (_, seed) => drawSequence(seed)).filter(
    (each) => faultOf(each) === undefined,
  );
  expect(failuresOf(await runSequences([...regressions, ...drawn.slice(0, 3)]))).toEqual([]);
});

test("each virsh command for guests is drawn, or has a reason not to be", () => {
  const help = ["domain", "snapshot", "checkpoint", "backup"]
    .map((group) => execFileSync("virsh", ["help", group]))
    .join("");
  const commands = help.match(/(?<=^ {4})[a-z-]+/gm) ?? [];
  const scripts = JSON.stringify(operations) + readFileSync(new URL("pair.ts", import.meta.url));
  const known = [
    ...(scripts.match(/(?<=virsh )[a-z-]+/g) ?? []),
    ...Object.values(undrawnCommands).join(" ").split(/\s+/),
  ];
  expect(commands).toContain("blockcommit");
  expect(commands.filter((command) => !known.includes(command))).toEqual([]);
});
