import type { RunRecord } from "./run-record.ts";

/** A request to the recorder. The guests' serial sockets are at `<folder>/<host>/<guest>`. */
export type RecorderRequest =
  | {
      readonly kind: "listen";
      readonly folder: string;
      readonly hosts: readonly string[];
      readonly guests: readonly string[];
    }
  /** Subscribes to this libvirtd's events, replacing any earlier subscription for the host. */
  | { readonly kind: "watch"; readonly host: string; readonly uri: string }
  | { readonly kind: "unwatch"; readonly host: string }
  | { readonly kind: "look"; readonly sinceMs: number };

/** The response to the request with the same `id`. */
export type RecorderAnswer =
  | { readonly id: number; readonly record: RunRecord }
  | { readonly id: number; readonly done: true }
  | { readonly id: number; readonly problem: string };
