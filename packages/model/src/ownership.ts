/**
 * This host's right to run one guest, as input to the planner.
 * - `sole`: there are no peers, so the host owns every guest whose class it matches.
 * - `holds`: the host has a claim at a quorum and a valid lease.
 * - `elsewhere`: another host owns the guest, or no host does yet.
 */
export type Ownership =
  | { readonly kind: "sole" }
  | {
      readonly kind: "holds";
      readonly epoch: number;
      readonly validUntilMs: number;
      /** If the guest may have data somewhere, a missing disk is not created. @default true from the second epoch on */
      readonly mayHaveData?: boolean;
    }
  | { readonly kind: "elsewhere"; readonly owner?: string; readonly reason: string };
