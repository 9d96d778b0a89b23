/**
 * What each type of guest can do, as its suite has just seen it. It is written down beside the tests, one file for each hypervisor, and from there
 * comes the table in docs/policy.md. A suite that sees something else fails; `npm run support-table` writes both anew.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import type { PassReport } from "../../src/converge/pass-report.ts";

const directory = join(import.meta.dirname, "support");

/** What was seen of one hypervisor: the state that a promise led to, and what became of each attribute. */
export interface SupportSeen {
  readonly states: Readonly<Record<string, string>>;
  readonly attributes: Readonly<Record<string, AttributeSupport>>;
}

/** `noted`: in the guest's metadata only. */
export type AttributeSupport = "yes" | "no" | "noted";

/** Compares with what is written down, or writes it. */
export function settleSupport(hypervisor: string, seen: SupportSeen): void {
  const file = join(directory, `${hypervisor}.json`);
  if (process.env.BERTH_SUPPORT === "write") {
    mkdirSync(directory, { recursive: true });
    writeFileSync(file, `${JSON.stringify(seen, undefined, 2)}\n`);
    return;
  }
  const written = existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {};
  expect(seen, `${hypervisor} does something else than docs/policy.md says: npm run support-table`).toEqual(written);
}

/** What is written down, by hypervisor. */
export function writtenSupport(): ReadonlyMap<string, SupportSeen> {
  const files = readdirSync(directory).sort();
  return new Map(
    files.map((file) => [file.replace(/\.json$/, ""), JSON.parse(readFileSync(join(directory, file), "utf8"))]),
  );
}

/** Body attributes of a guest. */
export interface AttributeTrial {
  readonly resources: Readonly<Record<string, string>>;
  readonly interface?: Readonly<Record<string, string>>;
}

/** What trials are made of: what a promise says at least, an image, a network, a definition. */
export interface TrialDependencies {
  readonly resources: Readonly<Record<string, string>>;
  readonly baseline: string;
  readonly network: string;
  readonly spec: string;
}

/** For each attribute a guest without it, and one with it. */
export function attributeTrials(
  deps: TrialDependencies,
): ReadonlyMap<string, readonly [AttributeTrial, AttributeTrial]> {
  const { resources, baseline, network, spec } = deps;
  const { env_baseline: _, ...bare } = resources;
  const base = { resources };
  const wired = { resources, interface: { env_network: network } };
  const addressed = { resources, interface: { env_network: network, env_addresses: '{ "192.0.2.7" }' } };
  return new Map([
    ["env_cpus", [base, { resources: { ...resources, env_cpus: "4" } }]],
    ["env_memory", [base, { resources: { ...resources, env_memory: "8388608" } }]],
    ["env_disk", [base, { resources: { ...resources, env_disk: "20480" } }]],
    ["env_baseline", [{ resources: bare }, { resources: { ...bare, env_baseline: baseline } }]],
    ["env_spec", [base, { resources: { env_spec: spec } }]],
    ["env_network", [base, wired]],
    ["env_addresses", [wired, addressed]],
  ]);
}

/** Of a dry run without the attribute, and of one with it: an attribute counts where the plan is another one. */
export function attributeSupport(without: PassReport, having: PassReport): AttributeSupport {
  const [before, after] = [planText(without), planText(having)];
  if (after === undefined || after === before) return "no";
  const bare = (text = "") => text.replace(/<metadata>.*?<\/metadata>/s, "").replace(/\s|\\n/g, "");
  return bare(before) === bare(after) ? "noted" : "yes";
}

function planText({ promises: [first], diagnostics }: PassReport): string | undefined {
  if (first === undefined || first.outcome === "failed" || first.outcome === "denied") return undefined;
  if (diagnostics.some(({ severity }) => severity === "error")) return undefined;
  return JSON.stringify(first.steps.map(({ step }) => step));
}

const order = ["kvm", "test", "xen", "zone", "esx", "ec2", "embedded"];

/** The table for people, in Markdown. */
export function supportTable(seen: ReadonlyMap<string, SupportSeen>): string {
  const names = [...seen.keys()].sort((left, right) => order.indexOf(left) - order.indexOf(right));
  const row = (title: string, cells: readonly string[]) => `| ${[title, ...cells].join(" | ")} |`;
  const rowsOf = (part: keyof SupportSeen) => {
    const keys = [...new Set(names.flatMap((name) => Object.keys(seen.get(name)?.[part] ?? {})))];
    return keys.map((key) =>
      row(
        `\`${key}\``,
        names.map((name) => seen.get(name)?.[part][key] ?? "no"),
      ),
    );
  };
  return [
    row(
      "",
      names.map((name) => (name === "embedded" ? "`--embedded`" : `\`${name}\``)),
    ),
    row(
      "---",
      names.map(() => "---"),
    ),
    ...rowsOf("states"),
    ...rowsOf("attributes"),
  ].join("\n");
}
