/**
 * Records what each guest type supports, as observed by its test suite. There is one JSON file per hypervisor in
 * `support/`, and the table in docs/policy.md is generated from them. A suite that observes something else fails; `npm
 * run support-table` regenerates both.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import type { PassReport } from "../../src/converge/pass-report.ts";

const directory = join(import.meta.dirname, "support");

/** The state that each promise led to, and the effect of each attribute. Stored as JSON. */
export interface ObservedSupport {
  readonly states: Readonly<Record<string, string>>;
  readonly attributes: Readonly<Record<string, AttributeSupport>>;
}

/** `noted` means that the attribute is only recorded in the guest's metadata. */
export type AttributeSupport = "yes" | "no" | "noted";

/** Compares the observed support with the recorded file, or rewrites the file if BERTH_SUPPORT is `write`. */
export function checkOrRecordSupport(hypervisor: string, observed: ObservedSupport): void {
  const file = join(directory, `${hypervisor}.json`);
  if (process.env.BERTH_SUPPORT === "write") {
    mkdirSync(directory, { recursive: true });
    writeFileSync(file, `${JSON.stringify(observed, undefined, 2)}\n`);
    return;
  }
  const written = existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {};
  expect(observed, `${hypervisor} does not behave as docs/policy.md documents: npm run support-table`).toEqual(written);
}

export function recordedSupport(): ReadonlyMap<string, ObservedSupport> {
  const files = readdirSync(directory).sort();
  return new Map(
    files.map((file) => [file.replace(/\.json$/, ""), JSON.parse(readFileSync(join(directory, file), "utf8"))]),
  );
}

export interface AttributeTrial {
  readonly resources: Readonly<Record<string, string>>;
  readonly interface?: Readonly<Record<string, string>>;
}

export interface TrialDependencies {
  readonly resources: Readonly<Record<string, string>>;
  readonly baseline: string;
  readonly network: string;
  readonly spec: string;
}

/** Returns, for each attribute, a guest without it and a guest with it. */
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

/** Compares dry runs without and with an attribute. The attribute is supported if it changes the plan. */
export function attributeSupport(without: PassReport, withAttribute: PassReport): AttributeSupport {
  const [before, after] = [planText(without), planText(withAttribute)];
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

export function supportTable(observed: ReadonlyMap<string, ObservedSupport>): string {
  const names = [...observed.keys()].sort((left, right) => order.indexOf(left) - order.indexOf(right));
  const row = (title: string, cells: readonly string[]) => `| ${[title, ...cells].join(" | ")} |`;
  const rowsOf = (part: keyof ObservedSupport) => {
    const keys = [...new Set(names.flatMap((name) => Object.keys(observed.get(name)?.[part] ?? {})))];
    return keys.map((key) =>
      row(
        `\`${key}\``,
        names.map((name) => observed.get(name)?.[part][key] ?? "no"),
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
