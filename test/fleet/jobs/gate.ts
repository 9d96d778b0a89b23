/** Receives the steps of jobs from `preload.ts`, and holds each job at its own point. */
import { createServer, type Server, type Socket } from "node:net";
import { createInterface } from "node:readline";

interface StepMessage {
  readonly id: string;
  readonly guest: string;
  readonly steps: readonly string[];
  readonly index: number;
  readonly moment: "before" | "during" | "after";
}

export interface Point {
  readonly index: number;
  readonly step: string;
  /** A `racing` job is held before its step and released just ahead of the fault, which then hits a call in flight. */
  readonly moment: StepMessage["moment"] | "racing";
  /** Numbers the reports during one step, from 1. */
  readonly count: number;
}

export function pointName({ index, step, moment, count }: Point): string {
  return `${index + 1}-${step.replaceAll(" ", "-")}-${moment}${moment === "during" ? count : ""}`;
}

const order = { before: 0, racing: 0, during: 1, after: 2 };

/** The job of one guest. */
export class Trace {
  readonly points: Point[] = [];
  id: string | undefined;
  #limit: Point | undefined;
  readonly #held: Socket[] = [];

  get isHeld(): boolean {
    return this.#held.length > 0;
  }

  /** Releases the job until it reaches or passes `limit`. */
  runTo(limit: Point | undefined): void {
    this.#limit = limit;
    for (const socket of this.#held.splice(0)) socket.destroy();
  }

  receive({ id, steps, index, moment }: StepMessage, socket: Socket): void {
    const count = 1 + this.points.filter((each) => each.index === index && each.moment === moment).length;
    this.id = id;
    this.points.push({ index, step: steps[index] ?? "", moment, count });
    const limit = this.#limit;
    if (limit && (index - limit.index || order[moment] - order[limit.moment] || count - limit.count) >= 0)
      this.#held.push(socket);
    else socket.destroy();
  }
}

export class Gate {
  readonly #server: Server;
  readonly #traces = new Map<string, Trace>();

  constructor(path: string) {
    this.#server = createServer((socket) => {
      createInterface(socket)
        .on("error", () => {})
        .once("line", (line) => {
          const message: StepMessage = JSON.parse(line);
          const trace = this.#traces.get(message.guest.replace(/^test\//, ""));
          if (trace === undefined) socket.destroy();
          else trace.receive(message, socket);
        });
    }).listen(path);
  }

  /** Follows the guest's next job. */
  trace(guest: string, limit: Point | undefined): Trace {
    const trace = new Trace();
    trace.runTo(limit);
    this.#traces.set(guest, trace);
    return trace;
  }

  close(): void {
    this.#server.close();
  }
}
