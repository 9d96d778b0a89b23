/** API responses name the hosts that could not be queried, so that a partial response never looks complete. */

/** Changes when a field is removed or changes its meaning. Fields may be added without a new version. */
export const apiVersion = "berth/v1";

/** A host or hypervisor that could not be queried, so that its items are missing or outdated. */
export interface Unreachable {
  readonly host: string;
  /** The hypervisor type, such as `kvm`. Absent if the whole host is unreachable. */
  readonly type?: string;
  readonly uri?: string;
  readonly reason: string;
  /** Whole seconds since the last contact. Absent if there was none, or if reachability is not the problem. */
  readonly age_seconds?: number;
}

/** The top-level object of every JSON and YAML response. */
export interface Envelope<Item> {
  readonly apiVersion: typeof apiVersion;
  readonly kind: string;
  readonly asSeenBy: string;
  /** True when {@link unreachable} is not empty: items may be missing. */
  readonly partial: boolean;
  readonly unreachable: readonly Unreachable[];
  readonly items: readonly Item[];
}

export function envelope<Item>(
  kind: string,
  asSeenBy: string,
  items: readonly Item[],
  unreachable: readonly Unreachable[] = [],
): Envelope<Item> {
  return { apiVersion, kind, asSeenBy, partial: unreachable.length > 0, unreachable, items };
}
