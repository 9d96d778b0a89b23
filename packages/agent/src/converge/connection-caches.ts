import { ComparisonCache } from "@berth/domain-xml";
import { AppliedDefinitions } from "../guests/definitions/applied-definitions.ts";

/**
 * State kept between the convergence runs of one process: a comparison cache per connection, and the last applied
 * definitions.
 */
export class ConnectionCaches {
  readonly applied: AppliedDefinitions;
  readonly #byUri = new Map<string, ComparisonCache>();

  constructor(deps: { readonly stateDir: string }) {
    this.applied = new AppliedDefinitions(deps);
  }

  of(uri: string): ComparisonCache {
    let cache = this.#byUri.get(uri);
    if (cache === undefined) {
      cache = new ComparisonCache();
      this.#byUri.set(uri, cache);
    }
    return cache;
  }
}
