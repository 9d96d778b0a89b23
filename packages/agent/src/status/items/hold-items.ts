/** API requests and responses for holds. They are sent as JSON, so their field names are fixed. */
import type { HoldSubject } from "@berth/claims";
import type { Envelope } from "./envelope.ts";

export interface HoldItem {
  readonly subject: HoldSubject;
  /** When the hold ends, by the responding host's clock. */
  readonly until: string;
  readonly remaining_seconds: number;
  /** The serial number of the hold order. A later order for the same subject has a higher number. */
  readonly serial: number;
}

/** `serials` lists the holds that a host knows. `settled` means that its lease has the length that they require. */
export interface HoldList extends Envelope<HoldItem> {
  readonly hosts: readonly {
    readonly host: string;
    readonly settled: boolean;
    readonly serials: Readonly<Record<string, number>>;
  }[];
}

export interface HoldRequest {
  readonly subject: HoldSubject;
  /** The duration of the hold. 0 ends it. */
  readonly seconds: number;
  /** Members whose acknowledgment is not required. */
  readonly without?: readonly string[];
  readonly operator: string;
}

/** The response to a hold request: the order is accepted and is being distributed. */
export interface HoldTaken {
  /** Null if the request ended the hold. */
  readonly hold: HoldItem | null;
  readonly hosts: readonly string[];
  /** The members that cannot acknowledge the order. */
  readonly left_out: readonly string[];
}
