import type { JsonServer } from "@berth/p2p/transport/json-exchange";
import { reasonOf } from "@berth/runtime/agent-error";
import { FileWatch } from "./file-watch.ts";
import { fleetPaths } from "./fleet-files.ts";
import { type JoinListenerOptions, listenForJoins } from "./join-listener.ts";
import { isJoinExpected, readTokens, type TokenRecord } from "./token-store.ts";

/** Retry delay after a failure to listen: the port may be in use, or the address not yet configured. */
const retryMs = 5_000;

export interface JoinServiceOptions extends JoinListenerOptions {
  readonly onProblem: (text: string) => void;
  readonly onState: (isOpen: boolean) => void;
}

/** Runs the join listener until the last token is used, revoked or expired. */
export class JoinService {
  readonly #options: JoinServiceOptions;
  readonly #watch: FileWatch;
  #tokens: readonly TokenRecord[] = [];
  #listener: JsonServer | undefined;
  #transition: Promise<void> | undefined;
  #notBeforeMs = 0;

  constructor(options: JoinServiceOptions) {
    this.#options = options;
    this.#watch = new FileWatch(fleetPaths(options.stateDir).tokens);
  }

  get addresses(): readonly string[] {
    return this.#listener?.addresses ?? [];
  }

  /** `canSign`: this host has the fleet key, without which it cannot admit a host. */
  tick(canSign: boolean): void {
    if (this.#watch.hasChanged()) this.#readTokens();
    const isNeeded = canSign && isJoinExpected(this.#tokens, (this.#options.nowMs ?? Date.now)());
    if (this.#transition !== undefined || isNeeded === (this.#listener !== undefined)) return;
    if (isNeeded && performance.now() < this.#notBeforeMs) return;
    this.#transition = (isNeeded ? this.#open() : this.#close()).finally(() => {
      this.#transition = undefined;
    });
  }

  async stop(): Promise<void> {
    await this.#transition;
    await this.#close();
  }

  #readTokens(): void {
    try {
      this.#tokens = readTokens(this.#options.stateDir);
    } catch (error) {
      this.#tokens = [];
      this.#options.onProblem(`no token is accepted: ${reasonOf(error)}`);
    }
  }

  async #open(): Promise<void> {
    const { listen, onState, onProblem } = this.#options;
    try {
      this.#listener = await listenForJoins(this.#options);
      onState(true);
    } catch (error) {
      this.#notBeforeMs = performance.now() + retryMs;
      onProblem(`cannot listen for joining hosts on ${listen.join(", ")}: ${reasonOf(error)}`);
    }
  }

  async #close(): Promise<void> {
    const listener = this.#listener;
    if (listener === undefined) return;
    this.#listener = undefined;
    await listener.stop();
    this.#options.onState(false);
  }
}
