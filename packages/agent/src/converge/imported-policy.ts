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
  readonly handle?: string | undefined;
  readonly comment?: string | undefined;
  readonly dependsOn?: readonly string[] | undefined;
  readonly action?: { readonly ifElapsedMinutes: number; readonly expireAfterMinutes: number } | undefined;
  /** The classes to define, by the attribute of `body classes`. */
  readonly classes?: Readonly<Record<string, readonly string[]>> | undefined;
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
    const parts = { environment_resources: [`env_spec => ${quoted(item.xml.trimEnd())}`], ...furtherBodies(item) };
    const texts = Object.entries(parts).map(
      ([type, lines]) => `body ${type} ${bodies.get(item)}\n{\n${lines.map((line) => `  ${line};\n`).join("")}}\n`,
    );
    return texts.join("\n");
  });
  const label = freeLabel(`imported_${suffix}`, appending);
  return [
    ...(bundle === undefined ? [selfStarting("import", label, appending)] : []),
    `bundle agent ${bundle ?? label}\n{\nguest_environments:\n${promises.join("\n")}}\n`,
    ...definitions,
  ].join("\n");
}

const listOf = (items: readonly string[]) => `{ ${items.map(quoted).join(", ")} }`;

/** Returns the lines of the bodies that differ from their defaults. They share the name of the item's resources. */
function furtherBodies({ action, classes = {} }: Existing): Readonly<Record<string, readonly string[]>> {
  const outcomes = Object.entries(classes).flatMap(([name, items]) => (items[0] ? `${name} => ${listOf(items)}` : []));
  const { ifElapsedMinutes = 0, expireAfterMinutes = 1 } = action ?? {};
  const limits = [`ifelapsed => "${ifElapsedMinutes}"`, `expireafter => "${expireAfterMinutes}"`];
  return {
    ...((ifElapsedMinutes !== 0 || expireAfterMinutes !== 1) && { action: limits }),
    ...(outcomes.length > 0 && { classes: outcomes }),
  };
}

function promiseOf(item: Existing, body: string | undefined, environmentHost: string): string {
  const { name, type, state, meta = [], handle, comment, dependsOn = [] } = item;
  // A network is stopped on hosts outside `environment_host`, so another host would lose its own network of that name.
  // Use `if` instead.
  const isLimited = type.endsWith("_net") && environmentHost !== "any";
  const condition = isLimited ? `\n    if                    => ${quoted(environmentHost)},` : "";
  const attributes = {
    environment_resources: body,
    ...Object.fromEntries(Object.keys(furtherBodies(item)).map((each) => [each, body])),
    meta: meta.length === 0 ? undefined : listOf(meta),
    handle: handle && quoted(handle),
    depends_on: dependsOn.length === 0 ? undefined : listOf(dependsOn),
    comment: comment && quoted(comment),
  };
  const rest = Object.entries(attributes).flatMap(([key, value]) =>
    value ? `,\n    ${key.padEnd(21)} => ${value}` : [],
  );
  return `  ${quoted(name)}${condition}
    environment_type      => ${quoted(type)},
    environment_host      => ${quoted(isLimited ? "any" : environmentHost)},
    environment_state     => ${quoted(state)}${rest.join("")};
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
