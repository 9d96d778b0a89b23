import { historyBatches, historyBytes } from "../peer-limits.ts";
import type { GossipPosition } from "../schemas/frame-schema.ts";

export class GossipHistory {
  readonly life: number;
  readonly #batches = new Map<number, Uint8Array>();
  #bytes = 0;
  #seq = 0;

  /** `life` numbers the agent run and normally rises. A clock that was set back costs one digest exchange. */
  constructor(life: number) {
    this.life = life;
  }

  get position(): GossipPosition {
    return { life: this.life, seq: this.#seq };
  }

  get next(): GossipPosition {
    return { life: this.life, seq: this.#seq + 1 };
  }

  add(bytes: Uint8Array): void {
    this.#seq += 1;
    // Copied, because the encoder returns a view that would retain the whole shared buffer.
    this.#batches.set(this.#seq, new Uint8Array(bytes));
    this.#bytes += bytes.length;
    for (const [seq, old] of this.#batches) {
      if (this.#batches.size <= historyBatches && this.#bytes <= historyBytes) break;
      this.#batches.delete(seq);
      this.#bytes -= old.length;
    }
  }

  range(from: number, to: number): readonly Uint8Array[] {
    const found: Uint8Array[] = [];
    for (const [seq, bytes] of this.#batches) if (seq >= from && seq <= to) found.push(bytes);
    return found;
  }
}
