/**
 * Addresses change more often than names, and the member list cannot be updated while its signer is unreachable. A host
 * found in DNS must still authenticate with the member's key.
 */
import type { HostId } from "@berth/claims";
import type { Member } from "../peer-network.ts";
import { defaultPort, hostNetworks } from "./addresses.ts";

/** How long a member must be unreachable before its name is looked up. An ordinary restart is over by then. */
const delayMs = 5_000;
const retryMs = 30_000;

/** Resolves a name to its addresses. Throws if the name has none. */
export type Resolve = (name: string) => Promise<readonly { readonly address: string; readonly family: number }[]>;

interface LookupState {
  readonly unreachableSinceMs: number;
  lookedUpMs: number;
  addresses: readonly string[];
}

/** Looks up one name at a time, because each query to an unresponsive name server blocks a thread of the pool. */
export class NameLookup {
  readonly #resolve: Resolve;
  readonly #unreachable = new Map<HostId, LookupState>();
  #isResolving = false;

  constructor(components: { readonly resolve: Resolve }) {
    this.#resolve = components.resolve;
  }

  addressesOf({ hostId, addresses }: Member): readonly string[] {
    return this.#unreachable.get(hostId)?.addresses.filter((address) => !addresses.includes(address)) ?? [];
  }

  /** Call at every tick, with the unreachable members. */
  tick(nowMs: number, unreachable: readonly Member[]): void {
    if (unreachable.length === 0 && this.#unreachable.size === 0) return;
    const hosts = new Set(unreachable.map(({ hostId }) => hostId));
    for (const host of this.#unreachable.keys()) if (!hosts.has(host)) this.#unreachable.delete(host);
    for (const { hostId } of unreachable) {
      if (this.#unreachable.has(hostId)) continue;
      this.#unreachable.set(hostId, { unreachableSinceMs: nowMs, lookedUpMs: Number.NEGATIVE_INFINITY, addresses: [] });
    }
    const due = unreachable.find(({ hostId }) => isDue(this.#unreachable.get(hostId), nowMs));
    if (due !== undefined && !this.#isResolving) void this.#lookUp(due, nowMs);
  }

  async #lookUp(member: Member, nowMs: number): Promise<void> {
    const known = this.#unreachable.get(member.hostId);
    if (known === undefined) return;
    this.#isResolving = true;
    known.lookedUpMs = nowMs;
    try {
      const found = await this.#resolve(member.hostId);
      known.addresses = found.filter(isRemote).flatMap(({ address, family }) => {
        return portsOf(member).map((port) => `/ip${family}/${address}/tcp/${port}`);
      });
    } catch {
      // If the name does not resolve, only the addresses in the member list are used.
    } finally {
      this.#isResolving = false;
    }
  }
}

function isDue(known: LookupState | undefined, nowMs: number): boolean {
  return known !== undefined && nowMs - known.unreachableSinceMs >= delayMs && nowMs - known.lookedUpMs >= retryMs;
}

/** Debian maps a host's own name to 127.0.1.1, and a copied `/etc/hosts` does so for another host's name. */
function isRemote({ address }: { readonly address: string }): boolean {
  return !/^127\.|^::1$|^fe80:/.test(address) && !hostNetworks().includes(address);
}

function portsOf({ addresses }: Member): readonly string[] {
  const ports = addresses.flatMap((address) => /\/tcp\/(\d+)$/.exec(address)?.[1] ?? []);
  return ports.length === 0 ? [String(defaultPort)] : [...new Set(ports)];
}
