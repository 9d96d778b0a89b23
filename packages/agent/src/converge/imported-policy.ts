import { blockWords, canonify, quoted } from "@berth/policy";
import { type Appending, freeLabel, selfStarting, shortDigest } from "./generated-policy.ts";

export interface Existing {
  readonly name: string;
  /** The `environment_type`, such as `kvm` or `kvm_net`. */
  readonly type: string;
  /** The `environment_state` that leaves the guest or network unchanged. */
  readonly state: "create" | "suspended" | "down";
  readonly xml: string;
  readonly meta?: readonly string[];
}

export interface ImportInit {
  readonly existing: readonly Existing[];
  readonly environmentHost: string;
  /**
   * The bundle name for a file that another policy includes. The file then has no control body, and its body names have
   * this prefix.
   */
  readonly bundle?: string | undefined;
  /** States only where and whether each guest runs. Networks keep their definitions, since other hosts need them. */
  readonly placementOnly?: boolean | undefined;
}

/** A promiser with `$(` or `${` counts as containing an unknown variable, however it is escaped. */
export function canBePromised(name: string): boolean {
  return !/\$[({]/.test(name);
}

export function importedPolicy(
  { existing, environmentHost, bundle, placementOnly }: ImportInit,
  appending?: Appending,
): string {
  const described = existing.filter(({ type }) => placementOnly !== true || type.endsWith("_net"));
  const bodies = new Map<Existing, string>();
  // CFEngine treats any body named `control` as a control body.
  const taken = new Set([...blockWords, "control", ...(appending?.taken ?? [])]);
  const suffix = shortDigest(JSON.stringify([existing, environmentHost]));
  for (const item of described) {
    // The suffix is needed because another import may have the same network, or a guest name that canonifies alike.
    const mayRecur = item.type.endsWith("_net") || canonify(item.name) !== item.name;
    const own = mayRecur ? `${item.name}_${suffix}` : item.name;
    bodies.set(item, freeName(canonify(bundle === undefined ? own : `${bundle}_${item.name}`), taken));
  }
  const promises = existing.map((item) => promiseOf(item, bodies.get(item), environmentHost));
  const definitions = described.map((item) => {
    return `body environment_resources ${bodies.get(item)}\n{\n  env_spec => ${quoted(item.xml.trimEnd())};\n}\n`;
  });
  const label = freeLabel(`imported_${suffix}`, appending);
  return [
    ...(bundle === undefined ? [selfStarting("import", label, appending)] : []),
    `bundle agent ${bundle ?? label}\n{\nguest_environments:\n${promises.join("\n")}}\n`,
    ...definitions,
  ].join("\n");
}

function promiseOf(
  { name, type, state, meta = [] }: Existing,
  body: string | undefined,
  environmentHost: string,
): string {
  // A network is stopped on hosts outside `environment_host`, so another host would lose its own network of that name.
  // Use `if` instead.
  const isLimited = type.endsWith("_net") && environmentHost !== "any";
  const condition = isLimited ? `\n    if                    => ${quoted(environmentHost)},` : "";
  const tags = meta.length === 0 ? "" : `,\n    meta                  => { ${meta.map(quoted).join(", ")} }`;
  const resources = body === undefined ? "" : `,\n    environment_resources => ${body}`;
  return `  ${quoted(name)}${condition}
    environment_type      => ${quoted(type)},
    environment_host      => ${quoted(isLimited ? "any" : environmentHost)},
    environment_state     => ${quoted(state)}${resources}${tags};
`;
}

/** Distinct names can collide once their invalid characters are replaced. */
function freeName(wanted: string, taken: Set<string>): string {
  const start = /^[0-9]/.test(wanted) ? `_${wanted}` : wanted;
  let name = start;
  for (let number = 2; taken.has(name); number += 1) name = `${start}_${number}`;
  taken.add(name);
  return name;
}
