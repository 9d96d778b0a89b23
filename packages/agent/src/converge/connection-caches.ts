import { ComparisonCache } from "@berth/domain-xml";
import { AppliedDefinitions } from "../guests/definitions/applied-definitions.ts";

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
