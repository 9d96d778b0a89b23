import { nameFinder } from "@berth/agent/api/typed-name";
import type { ObservedNetwork } from "@berth/model";
import { unreachableText } from "../converge/pass-notes.ts";
import { CliError } from "../core/cli-error.ts";
import { exitCodes } from "../core/exit-code.ts";
import { type HostOptions, outputChoice } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import type { Unreachable } from "../output/envelope.ts";
import type { ListView } from "../output/list-view.ts";
import { readPolicy } from "../policy/policy-source.ts";
import { guestView } from "../views/guest-view.ts";
import { ageColumn, commonJson, promisedCell, stateOf, uriColumn, yesNo } from "../views/host-columns.ts";
import { promiseView } from "../views/promise-view.ts";
import { type NetworkRow, readHostView } from "./host-view.ts";

const networkView: ListView<NetworkRow> = {
  kind: "NetworkList",
  columns: [
    { title: "NAME", cell: (row) => row.name },
    { title: "TYPE", cell: (row) => row.promise?.type ?? `${row.type}_net` },
    { title: "STATE", cell: (row) => stateOf(row, activity), colored: true },
    { title: "PROMISED", cell: promisedCell },
    { title: "AUTOSTART", cell: ({ observed }) => yesNo(observed?.autostart) },
    { title: "PERSISTENT", cell: ({ observed }) => yesNo(observed?.persistent), wide: true },
    { title: "UUID", cell: ({ observed }) => observed?.uuid ?? "-", wide: true },
    uriColumn,
    ageColumn,
  ],
  name: (row) => `network/${row.name}`,
  json: (row) => ({
    name: row.name,
    type: row.promise?.type ?? `${row.type}_net`,
    state: stateOf(row, activity),
    ...(row.observed === undefined
      ? {}
      : { uuid: row.observed.uuid, autostart: row.observed.autostart, persistent: row.observed.persistent }),
    ...commonJson(row),
  }),
};

export const hostKinds = ["guests", "networks", "promises"] as const;
export type HostKind = (typeof hostKinds)[number];

export type HostListOptions = HostOptions & OutputChoice & { readonly file?: readonly string[] };

interface Request {
  readonly names: readonly string[];
  readonly options: HostListOptions;
  readonly unreachable?: readonly Unreachable[];
}

/** @throws CliError NOT_FOUND for an unknown name */
export async function listHost(
  kind: HostKind,
  names: readonly string[],
  options: HostListOptions,
  session: Session,
): Promise<void> {
  switch (kind) {
    case "promises": {
      const { promises } = await readPolicy(options.file ?? [], options, session);
      return show(promiseView, promises, { names, options }, session);
    }
    case "guests":
    case "networks": {
      const { guests, networks, unreachable } = await readHostView(options.file ?? [], options, session);
      for (const { type = "", uri, reason } of unreachable) session.note(unreachableText(type, uri, reason));
      if (unreachable.length > 0) session.exitCode = exitCodes.error;
      if (kind === "guests") return show(guestView, guests, { names, options, unreachable }, session);
      return show(networkView, networks, { names, options, unreachable }, session);
    }
  }
}

async function show<T extends { readonly name: string }>(
  view: ListView<T>,
  items: readonly T[],
  { names: typed, options, unreachable = [] }: Request,
  session: Session,
): Promise<void> {
  const names = typed.map(nameFinder(items.map(({ name }) => name)));
  const chosen = names.length === 0 ? items : items.filter((item) => names.includes(item.name));
  await session.list(view, chosen, outputChoice(options), { unreachable });
  const noun = view.kind.replace(/List$/, "").toLowerCase();
  if (items.length === 0 && names.length === 0 && unreachable.length === 0) session.note(`No ${noun}s here.`);
  refuseMissing(noun, "on this host", names, new Set(items.map(({ name }) => name)));
}

/** @throws CliError NOT_FOUND */
export function refuseMissing(noun: string, where: string, names: readonly string[], known: ReadonlySet<string>): void {
  const missing = names.filter((name) => !known.has(name));
  const [first] = missing;
  if (first === undefined) return;
  throw new CliError("NOT_FOUND", `no ${noun} ${missing.map((name) => `"${name}"`).join(", ")} ${where}`, {
    unknown: { word: first, known: [...known] },
  });
}

function activity({ active }: ObservedNetwork): string {
  return active ? "active" : "inactive";
}
