/**
 * libvirt's keepalive protocol. The daemon's pings are answered immediately. The client pings after each interval
 * without input, and gives up after too many unanswered pings. A hung daemon would otherwise block every call until its
 * deadline.
 *
 * Source: libvirt `src/rpc/virkeepaliveprotocol.x` and `virkeepalive.c`.
 */
import { clientError, type LibvirtError } from "./errors.ts";
import {
  encodeFrame,
  type FrameHeader,
  keepAliveProgram,
  messageStatus,
  messageType,
  programVersion,
} from "./frame.ts";

/** Keepalive settings. The connection fails after `intervalMs` times (`count` + 1) without input from the daemon. */
export interface KeepAliveInit {
  /** Interval between pings. @default 5000, as in libvirtd */
  readonly intervalMs: number;
  /** Number of unanswered pings to tolerate. @default 5, as in libvirtd */
  readonly count: number;
}

export const keepAliveDefault: KeepAliveInit = { intervalMs: 5_000, count: 5 };

const ping = 1;
const pong = 2;

export class KeepAlive {
  readonly #write: (frame: Buffer) => void;
  readonly #lost: (error: LibvirtError) => void;
  #timer: NodeJS.Timeout | undefined;
  #receivedInput = false;
  #unanswered = 0;

  constructor(write: (frame: Buffer) => void, lost: (error: LibvirtError) => void) {
    this.#write = write;
    this.#lost = lost;
  }

  start(init: KeepAliveInit): void {
    this.stop();
    this.#timer = setInterval(() => this.#tick(init), init.intervalMs);
    this.#timer.unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Records input from the daemon, any of which proves that it is alive. */
  recordInput(): void {
    this.#receivedInput = true;
    this.#unanswered = 0;
  }

  /** Handles a keepalive frame. @throws LibvirtError `PROTOCOL` if it is neither a ping nor a pong */
  receive(header: FrameHeader): void {
    if (header.procedure === ping) this.#write(keepAliveFrame(pong));
    else if (header.procedure !== pong) {
      throw clientError("PROTOCOL", `libvirt sent a keepalive message ${header.procedure}, which does not exist`);
    }
  }

  #tick({ intervalMs, count }: KeepAliveInit): void {
    if (this.#receivedInput) {
      this.#receivedInput = false;
      return;
    }
    if (this.#unanswered >= count) {
      this.stop();
      const silentMs = intervalMs * (count + 1);
      this.#lost(clientError("KEEPALIVE_TIMEOUT", `libvirt did not answer ${count} pings in ${silentMs} ms`));
      return;
    }
    this.#unanswered++;
    this.#write(keepAliveFrame(ping));
  }
}

function keepAliveFrame(procedure: number): Buffer {
  const header = {
    program: keepAliveProgram,
    version: programVersion,
    procedure,
    type: messageType.message,
    serial: 0,
    status: messageStatus.ok,
  };
  return encodeFrame(header, () => {});
}
