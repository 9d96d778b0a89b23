/** What is asked and told of holds, as JSON has it. Shapes only. */
import type { HoldSubject } from "@berth/claims";
import type { Envelope } from "./envelope.ts";

/** One hold in force. */
export interface HoldItem {
  readonly subject: HoldSubject;
  /** By the answering host's clock. */
  readonly until: string;
  readonly remaining_seconds: number;
  /** A later order about the same subject has a higher one. */
  readonly serial: number;
}

/** With what each host last said: the serial of each hold that it has, and whether its lease is as long as those say. */
export interface HoldList extends Envelope<HoldItem> {
  readonly hosts: readonly {
    readonly host: string;
    readonly settled: boolean;
    readonly serials: Readonly<Record<string, number>>;
  }[];
}

/** `POST /v1/holds`. */
export interface HoldRequest {
  readonly subject: HoldSubject;
  /** 0 ends it. */
  readonly seconds: number;
  /** Members that are not waited for. */
  readonly without?: readonly string[];
  readonly operator: string;
}

/** The order is on its way. */
export interface HoldTaken {
  /** Null for an end. */
  readonly hold: HoldItem | null;
  /** Whose word is to be waited for. */
  readonly hosts: readonly string[];
  /** Members whose word cannot be had. */
  readonly left_out: readonly string[];
}
