import type { AgentClient, ListItems } from "@berth/agent/api/client";
import { nameFinder } from "@berth/agent/api/typed-name";
import { formatDuration } from "@berth/model";
import { outputChoice } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import type { Screen } from "../core/watch.ts";
import type { Unreachable } from "../output/envelope.ts";
import type { ListView } from "../output/list-view.ts";
import {
  claimView,
  fleetGuestView,
  fleetHostView,
  fleetNetworkView,
  fleetPromiseView,
  peerView,
} from "../views/fleet-views.ts";
import { jobView } from "../views/job-view.ts";
import { poolView } from "../views/pool-view.ts";
import { refuseMissing } from "./host-lists.ts";

type Kinds = keyof ListItems | "holds" | "moves" | "former-guests";

const views: { readonly [Kind in keyof ListItems]: ListView<ListItems[Kind]> } = {
  guests: fleetGuestView,
  hosts: fleetHostView,
  networks: fleetNetworkView,
  claims: claimView,
  promises: fleetPromiseView,
  peers: peerView,
  jobs: jobView,
  pools: poolView,
};

export interface FleetListRequest {
  readonly kind: Kinds;
  /** Names to list; an empty array selects all items. */
  readonly names: readonly string[];
  /** Only the items that have one of these labels. */
  readonly labels?: readonly string[] | undefined;
  readonly choice: OutputChoice;
  /** Also fetches the details of guests from their hosts. */
  readonly details?: boolean | undefined;
}

/** @throws CliError NOT_FOUND for a name that no host reports */
export async function renderFleetList(
  request: FleetListRequest,
  client: AgentClient,
  session: Session,
): Promise<Screen> {
  const { kind } = request;
  // These views are loaded on demand, to keep the common lists fast to start.
  if (kind === "holds") {
    const { holdView } = await import("../hold/hold-view.ts");
    return screenOf(request, holdView, await client.holds(), session);
  }
  if (kind === "former-guests") {
    const { formerGuestView } = await import("../views/former-guest-view.ts");
    return screenOf(request, formerGuestView, await client.formerGuests(), session);
  }
  if (kind === "moves") {
    const [{ moveView }, { listMoves }] = await Promise.all([
      import("../migration/move-views.ts"),
      import("../migration/plan-moves.ts"),
    ]);
    return screenOf(request, moveView, await listMoves(client), session);
  }
  if (kind === "guests" && request.details === true) {
    const { detailedGuestView, fetchDetails } = await import("../views/details-view.ts");
    const details = await fetchDetails(client, request.names.length === 1 ? request.names[0] : undefined);
    return screenOf(request, detailedGuestView(details), await client.list(kind), session);
  }
  const list = async <Kind extends keyof ListItems>(which: Kind) =>
    screenOf<ListItems[Kind]>(request, views[which], await client.list(which), session);
  return list(kind);
}

interface Listing<Item> {
  readonly items: readonly Item[];
  readonly asSeenBy: string;
  readonly unreachable: readonly Unreachable[];
}

async function screenOf<Item extends object>(
  { kind, names: typed, labels, choice }: FleetListRequest,
  view: ListView<Item>,
  { items, asSeenBy, unreachable }: Listing<Item>,
  session: Session,
): Promise<Screen> {
  const nameOf = (item: Item): string => view.name(item).replace(/^[a-z]+\//, "");
  const names = typed.map(nameFinder(items.map(nameOf)));
  const hasLabel = (item: Pick<ListItems["guests"], "labels">) => labels?.some((each) => item.labels?.includes(each));
  const chosen = items.filter(
    (item) => (names.length === 0 || names.includes(nameOf(item))) && hasLabel(item) !== false,
  );
  const text = await session.render(view, chosen, outputChoice(choice), { asSeenBy, unreachable });
  const noun = kind.replace(/s$/, "");
  refuseMissing(noun, `in the fleet, as seen by ${asSeenBy}`, names, new Set(items.map(nameOf)));
  const empty = items.length === 0 ? [`No ${noun}s, as seen by ${asSeenBy}.`] : [];
  return { text, notes: [...empty, ...missingNotes(kind, asSeenBy, unreachable), ...duplicateNotes(kind, items)] };
}

/** Without these notes about unreachable hosts, the table would look complete. */
function missingNotes(
  kind: Kinds,
  asSeenBy: string,
  unreachable: readonly { readonly host: string; readonly reason: string }[],
): string[] {
  if (unreachable.length === 0) return [];
  const hosts = unreachable.map(({ host }) => host).join(", ");
  if (kind === "networks")
    return [`These are the networks of ${asSeenBy}. For those of ${hosts}, run the command there.`];
  return [
    `As seen by ${asSeenBy}, which cannot reach every host: ${unreachable.map(({ reason }) => reason).join("; ")}.`,
  ];
}

function duplicateNotes(kind: Kinds, items: readonly object[]): string[] {
  if (kind !== "guests") return [];
  const duplicates = (items as readonly ListItems["guests"][]).filter(({ duplicate }) => duplicate);
  return [...Map.groupBy(duplicates, ({ uuid }) => uuid).values()].map((copies) => {
    const where = copies.map(({ host, age_seconds }) => `${host} (${formatDuration(age_seconds)} ago)`).join(" and ");
    return `${copies[0]?.name} RUNS TWICE: on ${where}.`;
  });
}
