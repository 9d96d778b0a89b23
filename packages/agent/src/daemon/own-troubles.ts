import type { GuestId, HostId, Note } from "@berth/claims";
import type { HostHealth } from "@berth/p2p/agent-notice";
import type { MemberStatus } from "@berth/p2p/peer-network";
import { canonify } from "@berth/policy";
import type { PolicyInForce } from "../policy/policy-in-force.ts";

/** What this host's troubles are made of. */
export interface TroubleSources {
  readonly diskProblem: string | undefined;
  /** The fleet key is on this disk only. */
  readonly keyProblem?: string | undefined;
  readonly nameProblem?: string | undefined;
  readonly peers: readonly MemberStatus[];
  /** Of other hosts whose disk was set back. */
  readonly setBack: readonly string[];
  /** Why the last start of a guest failed here. */
  readonly startFaults: ReadonlyMap<GuestId, string>;
}

/** @returns what a person should look at on this host, or what this host noticed of others */
export function ownTroubles(sources: TroubleSources): HostHealth {
  const { diskProblem, keyProblem, nameProblem, peers, setBack, startFaults } = sources;
  const own = [diskProblem, keyProblem, nameProblem].filter((problem) => problem !== undefined);
  return {
    host: [...own, ...twins(peers).map(({ text }) => text), ...setBack],
    guests: [...startFaults].map(([guest, why]) => ({ guest, why })),
  };
}

/** A host that is renamed keeps its name in the fleet, but the class of that name is gone, and with it the guests that ask for it. */
export function lostNameProblem(self: HostId, { classes, promises }: PolicyInForce): string | undefined {
  const name = canonify(self.toLowerCase());
  if (classes.has(name)) return undefined;
  const asksForIt = new RegExp(`(?<![!\\w])${name}\\b`);
  const stranded = promises.find(({ hostHolds, hostClass }) => !hostHolds && asksForIt.test(hostClass));
  if (stranded === undefined) return undefined;
  return (
    `${stranded.name} is promised to ${name}, but this machine has another host name now: ` +
    `put \`classes: [${name}]\` into its configuration and restart its agent, or use the new name in the policy`
  );
}

/** Tells once of each pair of machines that have one key. */
export class TwinNotes {
  #told: ReadonlySet<HostId> = new Set();

  look(peers: readonly MemberStatus[]): readonly Note[] {
    const found = twins(peers);
    const news = found.filter(({ host }) => !this.#told.has(host));
    this.#told = new Set(found.map(({ host }) => host));
    return news.map(({ host, text }) => ({ level: "alarm", code: "HOST_CLONED", host, text }));
  }
}

function twins(peers: readonly MemberStatus[]): readonly { readonly host: HostId; readonly text: string }[] {
  return peers.flatMap(({ member: { hostId: host }, cloneAddresses: pair }) =>
    pair === undefined ? [] : [{ host, text: twinText(host, pair) }],
  );
}

function twinText(host: HostId, [kept, refused]: readonly [string, string]): string {
  const first = `two machines have the key of ${host}: ${kept} and ${refused}`;
  const both = kept === refused ? "" : `; ${refused} came later and is kept out while the other one is heard`;
  return (
    `${first}${both}. One was restored from the other's image or backup: on the wrong one stop the agent, ` +
    "move its whole state folder away, and run `berth fleet join TOKEN`"
  );
}
