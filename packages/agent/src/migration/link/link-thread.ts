import type { KeyObject } from "node:crypto";
import { parentPort, workerData } from "node:worker_threads";
import { reasonOf } from "@berth/runtime/agent-error";
import { Semaphore } from "@berth/runtime/process/semaphore";
import { type LinkAddress, LinkEnds, type Tunnel } from "./link-ends.ts";

export type LinkCommand =
  | { readonly kind: "admit" | "dial"; readonly passage: Tunnel; readonly place: LinkAddress }
  | { readonly kind: "close"; readonly id: string };

export interface LinkReply {
  readonly number: number;
  readonly port?: number;
  readonly failure?: string;
}

const ends = new LinkEnds(workerData as KeyObject);
const mutex = new Semaphore(1);

function execute(command: LinkCommand): Promise<unknown> {
  if (command.kind === "close") return mutex.run(async () => ends.close(command.id));
  const { kind, passage, place } = command;
  return kind === "dial" ? ends.dial(passage, place) : mutex.run(() => ends.admit(passage, place));
}

parentPort?.on("message", ({ number, command }: { number: number; command: LinkCommand }) => {
  execute(command).then(
    (port) => parentPort?.postMessage({ number, port }),
    (error: unknown) => parentPort?.postMessage({ number, failure: reasonOf(error) }),
  );
});
