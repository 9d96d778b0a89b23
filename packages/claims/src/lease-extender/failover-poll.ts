/** A standby's rounds of probes, which show whether its peers can take its guests (protocol, step 24). */
import type { GuestId, HostId } from "../base/types.ts";
import {
  decodeResponse,
  encodeQuery,
  type FailoverQuery,
  guestsOf,
  paginate,
  type Verdict,
} from "../formats/failover-queries.ts";

/** An agent must answer this many probes in a row, so that one in a crash loop is not relied on. */
const steadyProbes = 4;
/** A verdict must be repeated this often, because an agent needs two seconds to learn that a peer's has ended. */
const steadyVerdicts = 3;

export class FailoverPoll {
  #pages: readonly FailoverQuery[] = [];
  /** By host: the verdicts that its agent has given in the open round. */
  #replies = new Map<HostId, Map<GuestId, Verdict>>();
  /** By host: the number of consecutive rounds that its agent has answered. */
  #answers = new Map<HostId, number>();
  /** By guest: the peers' joint verdict in the last round, and the number of consecutive rounds with that verdict. */
  #verdicts = new Map<GuestId, { readonly verdict: Verdict; readonly rounds: number }>();

  /** Begins a round, and returns the texts of its probes. */
  begin(running: readonly GuestId[], stopped: readonly GuestId[]): readonly string[] {
    this.#pages = paginate(running, stopped);
    return this.#pages.map(encodeQuery);
  }

  onReply(host: HostId, text: string): void {
    const given = this.#replies.get(host) ?? new Map<GuestId, Verdict>();
    this.#replies.set(host, given);
    const { page = -1, verdicts = [] } = decodeResponse(text) ?? {};
    const query = this.#pages[page];
    for (const [index, guest] of (query === undefined ? [] : guestsOf(query)).entries())
      given.set(guest, verdicts[index] ?? "unknown");
  }

  /** Counts the replies of the open round. One refusal outweighs all other verdicts. */
  end(): void {
    const replies = [...this.#replies.values()];
    const joint = (guest: GuestId): Verdict =>
      (["refuses", "takes", "unneeded"] as const).find((each) => replies.some((given) => given.get(guest) === each)) ??
      "unknown";
    const judged = replies.some((given) => given.size > 0) ? this.#pages.flatMap(guestsOf) : [];
    this.#verdicts = new Map(
      judged.map((guest) => {
        const [verdict, before] = [joint(guest), this.#verdicts.get(guest)];
        return [guest, { verdict, rounds: before?.verdict === verdict ? before.rounds + 1 : 1 }];
      }),
    );
    this.#answers = new Map([...this.#replies.keys()].map((host) => [host, (this.#answers.get(host) ?? 0) + 1]));
    this.#replies = new Map();
    this.#pages = [];
  }

  hasAgent(host: HostId): boolean {
    return (this.#answers.get(host) ?? 0) >= steadyProbes;
  }

  /** Whether a peer would start the guest. */
  isTaken(guest: GuestId): boolean {
    const { verdict, rounds = 0 } = this.#verdicts.get(guest) ?? {};
    return verdict === "takes" && rounds >= steadyVerdicts;
  }

  /** Whether a running guest may be paused. */
  mayPause(guest: GuestId): boolean {
    return this.#verdicts.get(guest)?.verdict === "unneeded" || this.isTaken(guest);
  }
}
