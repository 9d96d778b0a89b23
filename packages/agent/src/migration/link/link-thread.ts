/** The worker thread that relays the memory and disks of migrating guests. */
import type { KeyObject } from "node:crypto";
import { parentPort, workerData } from "node:worker_threads";
import { reasonOf } from "@berth/runtime/agent-error";
import { Semaphore } from "@berth/runtime/process/semaphore";
import { LinkEnds, type LinkPlace, type Passage } from "./link-ends.ts";

/** A call of a {@link LinkEnds} method, as a message to the thread. */
export type LinkOrder =
  | { readonly kind: "admit" | "dial"; readonly passage: Passage; readonly place: LinkPlace }
  | { readonly kind: "close"; readonly id: string };

/** The thread's reply to the command with the same `number`. */
export interface LinkReply {
  readonly number: number;
  readonly port?: number;
  readonly failure?: string;
}

const ends = new LinkEnds(workerData as KeyObject);
const turn = new Semaphore(1);

function obey(order: LinkOrder): Promise<unknown> {
  if (order.kind === "close") return turn.run(async () => ends.close(order.id));
  const { kind, passage, place } = order;
  return kind === "dial" ? ends.dial(passage, place) : turn.run(() => ends.admit(passage, place));
}

parentPort?.on("message", ({ number, order }: { number: number; order: LinkOrder }) => {
  obey(order).then(
    (port) => parentPort?.postMessage({ number, port }),
    (error: unknown) => parentPort?.postMessage({ number, failure: reasonOf(error) }),
  );
});
