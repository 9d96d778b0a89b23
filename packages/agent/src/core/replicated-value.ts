import type { HostId } from "@berth/claims";
import type { ReportKind } from "@berth/p2p/schemas/host-reports";
import type { HostContext } from "./host-context.ts";
import { type NoticeHandlers, type NoticeOf, retainMembers, type Service } from "./service.ts";

/** Each host publishes its own value and caches its peers'. Delivery is best effort; no guarantee may depend on it. */
export class ReplicatedValue<Kind extends ReportKind> implements Service {
  readonly handlers: NoticeHandlers;
  readonly #context: Pick<HostContext, "clock" | "network">;
  readonly #own: () => NoticeOf<Kind> | undefined;
  readonly #significant: (value: NoticeOf<Kind>) => unknown;
  readonly #received = new Map<HostId, { readonly value: NoticeOf<Kind>; readonly bootMs: number }>();
  #published = { whole: "", significant: "", bootMs: 0 };

  /** @param significant selects the part of the value whose changes are published immediately */
  constructor(
    context: Pick<HostContext, "clock" | "network">,
    kind: Kind,
    own: () => NoticeOf<Kind> | undefined,
    significant: (value: NoticeOf<Kind>) => unknown = (value) => value,
  ) {
    this.#context = context;
    this.#own = own;
    this.#significant = significant;
    this.handlers = {
      [kind]: (from: HostId, value: NoticeOf<Kind>) =>
        this.#received.set(from, { value, bootMs: context.clock.now().bootMs }),
    };
  }

  all(): ReadonlyMap<HostId, { readonly what: NoticeOf<Kind>; readonly ageMs: number }> {
    const { clock, network } = this.#context;
    const nowMs = clock.now().bootMs;
    const own = this.#own();
    const values = [...(own === undefined ? [] : [[network.self, { value: own, bootMs: nowMs }] as const])];
    return new Map(
      [...values, ...this.#received].map(([host, { value, bootMs }]) => [
        host,
        { what: value, ageMs: Math.max(0, nowMs - bootMs) },
      ]),
    );
  }

  values(): ReadonlyMap<HostId, NoticeOf<Kind>> {
    return new Map([...this.all()].map(([host, { what }]) => [host, what]));
  }

  of(peer: HostId) {
    return this.#received.get(peer);
  }

  /** Broadcasts a significant change immediately, and any other change at most every `refreshMs`. */
  publish(refreshMs = 0): void {
    const value = this.#own();
    if (value === undefined) return;
    const last = this.#published;
    const { bootMs } = this.#context.clock.now();
    const significant = JSON.stringify(this.#significant(value));
    if (significant === last.significant && bootMs - last.bootMs < refreshMs) return;
    const serialized = JSON.stringify(value);
    if (serialized === last.whole) return;
    this.#published = { whole: serialized, significant, bootMs };
    this.#context.network.broadcastNotice(value);
  }

  onPeerUp(host: HostId): void {
    this.#received.delete(host);
    const value = this.#own();
    if (value !== undefined) this.#context.network.sendNotice(host, value);
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    retainMembers(this.#received, members);
  }
}
