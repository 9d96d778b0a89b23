import { readFileSync } from "node:fs";
import { join, matchesGlob } from "node:path";
import { Prng } from "../../../packages/sim/src/time/prng.ts";
import { listFiles, type SourceFile, sourceFile } from "../tidy/source-file.ts";
import { findMutants, type Mutant, parses } from "./mutants.ts";

/** The record, start, replica and stop code. */
export const defaultTargets = [
  "packages/records/src/**/*.ts",
  "packages/claims/src/{rules/replicas,rules/replica-rules,base/state-version}.ts",
  "packages/claims/src/guests/running/state-record.ts",
  "packages/claims/src/**/stop*.ts",
];

/** The safety rules of identities, volumes and backups. Each of their mutants must be caught. */
export const ruleTargets = [
  "packages/records/src/identity/*.ts",
  "packages/records/src/replicas/volume-upkeep.ts",
  "packages/records/src/jobs/storage/{replica-repair,volume-removal}.ts",
  "packages/records/src/start/{copy-check,identity-check,outdated-copy,outlived-disks,switch-check}.ts",
  "packages/claims/src/{base/shutdown-time,dead-man/switch-barriers}.ts",
  "packages/records/src/backups/{backup-method,backup-owners,last-restore,retention,restore-rules}.ts",
];

/** @param targets files, directories or globs, relative to `root` */
export function readTargets(root: string, targets: readonly string[]): SourceFile[] {
  const isTarget = (path: string) => targets.some((each) => matchesGlob(path, each) || path.startsWith(`${each}/`));
  return listFiles(root, join(root, "packages"))
    .filter((path) => /^packages\/(claims|records)\/src\/.*\.ts$/.test(path) && isTarget(path))
    .map((path) => sourceFile(path, readFileSync(join(root, path), "utf8")));
}

/** Draws up to `count` distinct mutants, each with the same probability, and returns them in source order. */
export function drawMutants(
  files: readonly SourceFile[],
  seed: number,
  count: number,
  dropsOperands = false,
): Mutant[] {
  const random = Prng.stream(seed, "mutation");
  const left = findMutants(files, dropsOperands);
  const drawn: Mutant[] = [];
  while (drawn.length < count && left.length > 0) {
    const taken = left.splice(random.below(left.length), 1);
    drawn.push(...taken.filter((mutant) => files.some((file) => file.path === mutant.path && parses(file, mutant))));
  }
  return drawn.sort((a, b) => a.id - b.id);
}
