/**
 * Keeps the standby's charter current (protocol, step 24). A vote leaves the charter before a record that changes it is
 * written, and returns once that record is durable. So the charter holds for whatever a crash leaves on the disk.
 */
import type { StartEvent } from "../base/events.ts";
import type { OwnLease } from "../base/extender-types.ts";
import type { StandbyCharter, StandbyGuest, StandingVotes } from "../base/standby-types.ts";
import type { Configuration } from "../base/types.ts";
import { type DurableRecord, recordKey } from "../formats/records.ts";

const affectsAllVotes = ({ kind }: DurableRecord) =>
  kind === "config" || kind === "voter-disk" || kind === "voter-active" || kind === "voter-sealed";
const affectsVotes = (record: DurableRecord) => record.kind === "voter-host" || affectsAllVotes(record);

export class CharterKeeper {
  readonly #publish: (charter: StandbyCharter) => void;
  readonly #founding: Configuration;
  readonly #stored = new Map<string, DurableRecord>();
  readonly #pending = new Set<DurableRecord>();
  #charter: StandbyCharter;

  /** Keeps the previous run's lease and guests until this run has its own, because it may crash before that. */
  constructor(publish: (charter: StandbyCharter) => void, { durable, config, charter }: StartEvent) {
    this.#publish = publish;
    this.#founding = config;
    const hasIdentity = durable.some(({ kind }) => kind === "identity");
    this.#charter = (hasIdentity ? charter : undefined) ?? { guests: [] };
    for (const record of durable.filter(affectsVotes)) this.#stored.set(recordKey(record), record);
    this.#change({ votes: this.#votes() });
  }

  beforeWrite(records: readonly DurableRecord[]): void {
    const relevant = records.filter(affectsVotes);
    for (const record of relevant) this.#pending.add(record);
    if (relevant.length > 0) this.#change({ votes: this.#votes() });
  }

  afterWrite(records: readonly DurableRecord[]): void {
    const relevant = records.filter((record) => this.#pending.delete(record));
    for (const record of relevant) this.#stored.set(recordKey(record), record);
    if (relevant.length > 0) this.#change({ votes: this.#votes() });
  }

  setLease(own: OwnLease | undefined): void {
    const before = this.#charter.lease;
    if (own?.life === before?.life && own?.inc === before?.inc && own?.cfg === before?.cfg) return;
    this.#change({ lease: own && withoutDeadline(own) });
  }

  setGuests(guests: readonly StandbyGuest[]): void {
    this.#change({ guests });
  }

  #change(part: Partial<StandbyCharter>): void {
    this.#charter = { ...this.#charter, ...part };
    this.#publish(this.#charter);
  }

  #votes(): StandingVotes | undefined {
    const [stored, pending] = [[...this.#stored.values()], [...this.#pending]];
    const adopted = stored.find((record) => record.kind === "config")?.value;
    const { number: cfg, voters } = adopted && adopted.number >= this.#founding.number ? adopted : this.#founding;
    const disk = stored.find((record) => record.kind === "voter-disk")?.value.voter;
    const isActive = stored.find((record) => record.kind === "voter-active")?.value.cfg === cfg;
    const isSealed = (stored.find((record) => record.kind === "voter-sealed")?.value?.number ?? 0) > cfg;
    if (!isActive || isSealed || pending.some(affectsAllVotes) || !voters.some(({ voter }) => voter === disk))
      return undefined;
    const changing = new Set(pending.map(recordKey));
    const hosts = stored.flatMap((record) =>
      record.kind === "voter-host" && !changing.has(recordKey(record)) ? { host: record.host, ...record.value } : [],
    );
    return { cfg, hosts };
  }
}

function withoutDeadline({ validUntil: _, ...lease }: OwnLease): StandbyCharter["lease"] {
  return lease;
}
