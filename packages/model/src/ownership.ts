/**
 * What this host knows of its right to run one guest, as the planner needs it.
 * `sole`: there are no peers, so the host owns what its class matches.
 * `holds`: a claim at a majority and a live lease. `elsewhere`: another host's, or no host's yet.
 */
export type Ownership =
  | { readonly kind: "sole" }
  | {
      readonly kind: "holds";
      readonly epoch: number;
      readonly validUntilMs: number;
      /** It may have data somewhere, so a missing disk is not created. @default from the second epoch on */
      readonly mayHaveData?: boolean;
    }
  | { readonly kind: "elsewhere"; readonly owner?: string; readonly reason: string };
