import { CliError } from "./cli-error.ts";

const resourceKinds = ["guest", "host", "network"] as const;
export type ResourceKind = (typeof resourceKinds)[number];

export interface ResourceName {
  readonly kind: ResourceKind;
  readonly name: string;
}

/** Parses `kind/name`, as `-o name` prints it. A bare name is a guest. @throws CliError USAGE for an unknown kind */
export function parseResource(text: string): ResourceName {
  const split = text.indexOf("/");
  if (split === -1) return { kind: "guest", name: text };
  const kind = resourceKinds.find((one) => one === text.slice(0, split));
  const name = text.slice(split + 1);
  if (kind !== undefined && name !== "") return { kind, name };
  throw new CliError("USAGE", `"${text}" is not guest/NAME, host/NAME or network/NAME`, {
    unknown: { word: text.slice(0, split), known: resourceKinds },
  });
}

/** Like {@link parseResource}, but accepts only guests. @throws CliError USAGE */
export function parseGuest(text: string): string {
  const { kind, name } = parseResource(text);
  if (kind === "guest") return name;
  throw new CliError("USAGE", `a guest is needed, not ${kind}/${name}`);
}
