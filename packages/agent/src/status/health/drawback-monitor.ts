/** Collects what speaks against a host that passes the readiness check: recent failures, and bridges without a link. */
import { type Drawback, endsWith, type GuestId, type HostId } from "@berth/claims";
import type { Report } from "@berth/p2p/schemas/host-reports";
import type { HostContext } from "../../core/host-context.ts";
import { Uplinks } from "../../core/host-facts/uplinks.ts";
import type { ProtocolLoop } from "../../core/protocol-loop.ts";
import { ReplicatedValue } from "../../core/replicated-value.ts";
import type { NoticeHandlers, NoticeOf, Service } from "../../core/service.ts";
import type { GuestNetworks } from "./guest-networks.ts";

interface Dependencies extends Pick<HostContext, "clock" | "network" | "domains"> {
  readonly ownership: Pick<HostContext["ownership"], "guest">;
  readonly protocol: Pick<ProtocolLoop, "handle">;
  readonly guestNetworks: Pick<GuestNetworks, "guestsByDevice">;
}

type Failure = Report<"drawbacks">["failures"][number];

/** A failure counts for this long. That outlasts a drain, and a repaired host needs no command to get guests again. */
export const evidenceMs = 15 * 60_000;
/** A host without the uplink is tried once the others have failed this often. */
const uplinkWeight = 3;
/** These limits keep the report within a notice. */
const failuresMax = 256;
const usesMax = 1_024;

export class DrawbackMonitor implements Service {
  readonly handlers: NoticeHandlers;
  readonly tickMs = 2_000;
  readonly #deps: Dependencies;
  readonly #uplinks: Pick<Uplinks, "isIsolated" | "problem">;
  readonly #replicated: ReplicatedValue<"drawbacks">;
  #failures: readonly { readonly failure: Failure; readonly untilMs: number }[] = [];
  #notice: NoticeOf<"drawbacks"> | undefined;
  #drawbacks: readonly Drawback[] = [];

  constructor(dependencies: Dependencies, uplinks: Pick<Uplinks, "isIsolated" | "problem"> = new Uplinks()) {
    this.#deps = dependencies;
    this.#uplinks = uplinks;
    this.#replicated = new ReplicatedValue(dependencies, "drawbacks", () => this.#notice);
    this.handlers = {
      drawbacks: (from, notice) => {
        this.#replicated.handlers.drawbacks?.(from, notice);
        this.#submit();
      },
    };
  }

  get drawbacks(): readonly Drawback[] {
    return this.#drawbacks;
  }

  onFailure(guest: GuestId, host: HostId, why: string): void {
    const earlier = this.#failures.find(({ failure }) => failure.guest === guest && failure.host === host);
    const failure = {
      guest,
      host,
      why: why.replace(/\s+/g, " ").slice(0, 300),
      weight: (earlier?.failure.weight ?? 0) + 1,
    };
    const untilMs = this.#deps.clock.now().bootMs + evidenceMs;
    this.#failures = [...this.#failures.filter((each) => each !== earlier), { failure, untilMs }].slice(-failuresMax);
    this.tick();
  }

  tick(): void {
    const { clock, guestNetworks } = this.#deps;
    const nowMs = clock.now().bootMs;
    this.#failures = this.#failures.filter(({ failure, untilMs }) => nowMs < untilMs && !this.#hasArrived(failure));
    const uses = [...guestNetworks.guestsByDevice()]
      .filter(([device]) => !this.#uplinks.isIsolated(device))
      .flatMap(([device, guests]) => guests.map((guest) => ({ guest, device })))
      .slice(0, usesMax);
    const wanted = [...uses, ...[...this.#replicated.values().values()].flatMap((report) => report.uses)];
    const unlinked = [...new Set(wanted.map(({ device }) => device))].flatMap((device) => {
      const why = this.#uplinks.isIsolated(device) ? `bridge ${device} has no uplink` : this.#uplinks.problem(device);
      return why === undefined ? [] : [{ device, why: why.slice(0, 300) }];
    });
    const failures = this.#failures.map(({ failure }) => failure);
    if (this.#notice !== undefined || failures.length + uses.length + unlinked.length > 0)
      this.#notice = { kind: "drawbacks", version: 1, failures, uses, unlinked: unlinked.slice(0, failuresMax) };
    this.#replicated.publish();
    this.#submit();
  }

  onPeerUp(host: HostId): void {
    this.#replicated.onPeerUp(host);
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    this.#replicated.onMembersChanged(members);
    this.#failures = this.#failures.filter(({ failure }) => members.has(failure.host));
  }

  onDeleted(guest: GuestId): void {
    const kept = this.#failures.filter(({ failure }) => failure.guest !== guest);
    if (kept.length === this.#failures.length || !endsWith("failures", "deletion")) return;
    this.#failures = kept;
    this.tick();
  }

  /** Another host that gets the guest and then cannot start it reports that itself. */
  #hasArrived({ guest, host }: Failure): boolean {
    const { network, domains, ownership } = this.#deps;
    if (host === network.self) return domains.byName.get(guest)?.state === "running";
    return ownership.guest(guest)?.claim?.owner === host;
  }

  #submit(): void {
    const reports = [...this.#replicated.all()].sort(([a], [b]) => (a < b ? -1 : 1));
    const guestsOn = (device: string) =>
      new Set(reports.flatMap(([, { what }]) => what.uses.flatMap((use) => (use.device === device ? use.guest : []))));
    const drawbacks = reports.flatMap(([host, { what, ageMs }]) => [
      // A host that has died cannot withdraw its report.
      ...(ageMs < evidenceMs ? what.failures : []),
      ...what.unlinked.flatMap(({ device, why }) =>
        [...guestsOn(device)].map((guest) => ({ guest, host, why, weight: uplinkWeight })),
      ),
    ]);
    if (JSON.stringify(drawbacks) === JSON.stringify(this.#drawbacks)) return;
    this.#drawbacks = drawbacks;
    this.#deps.protocol.handle({ kind: "drawbacks", drawbacks });
  }
}
