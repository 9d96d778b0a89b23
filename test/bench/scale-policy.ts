/** Pushes what `berth import` writes on a hundred hosts. No agent here matches their classes, so no guest starts. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { importedPolicy } from "@berth/agent/converge/imported-policy";
import { newestDocument } from "@berth/host-policy/rollout/policy-history";
import type { CaseInit, CaseResult } from "./case-types.ts";
import { importedGuest } from "./guest-policy.ts";
import { ProcessFleet } from "./process-fleet.ts";
import { bySize } from "./size.ts";

export async function* largePolicyCase({ directory, size }: CaseInit): AsyncGenerator<CaseResult> {
  const hosts = bySize(size, 1, 20, 100);
  const site = mkdtempSync(join(directory, "site-"));
  const names = Array.from({ length: hosts }, (_, index) => `hv${index}`);
  for (const host of names) {
    const existing = Array.from({ length: 100 }, (_, index) => importedGuest(`${host}_vm${index}`));
    writeFileSync(join(site, `${host}.cf`), importedPolicy({ existing, environmentHost: host, bundle: host }));
  }
  const list = (suffix: string) => `{ ${names.map((name) => `"${name}${suffix}"`).join(", ")} }`;
  writeFileSync(
    join(site, "promises.cf"),
    `body common control { inputs => ${list(".cf")}; bundlesequence => ${list("")}; }\n`,
  );
  await using fleet = await ProcessFleet.start(directory, 2);
  const beganMs = performance.now();
  await fleet.berth("policy", "push", site, "--wait", "--timeout", "10m");
  const ms = performance.now() - beganMs;
  const { memories } = await fleet.measure("agent", 0);
  const kB = (newestDocument(fleet.hosts[2]?.stateDir ?? "")?.bundle.length ?? Number.NaN) / 1000;
  const what = `push of ${100 * hosts} imported guests to 3 hosts`;
  yield {
    figures: [{ group: "scale", program: what, ms: [ms] }],
    notes: [
      `${what}: ${kB.toFixed(0)} kB compressed; an agent then has up to ${Math.max(...memories).toFixed(0)} MiB.`,
    ],
    targets: [{ what: `${what}: leases lost`, limit: 0, seen: fleet.leasesLost, unit: "" }],
  };
}
