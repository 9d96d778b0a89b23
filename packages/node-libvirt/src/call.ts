/**
 * Queues calls and matches replies to them.
 *
 * The daemon stops reading from a client that has five calls in progress (`max_client_requests`), and a stuck guest can
 * block a call for seconds. At most four calls are therefore in flight, and the others wait in order. A call that timed
 * out or was aborted still runs in the daemon, so it keeps its slot until the reply arrives, which is then dropped.
 */
import type { CallOptions } from "./call-options.ts";
import { decodeWhole, int32, nullable, struct, text, uuid } from "./codec.ts";
import { clientError, errorFromLibvirt, LibvirtError } from "./errors.ts";
import { encodeFrame, type FrameHeader, messageStatus, messageType, programVersion, setSerial } from "./frame.ts";
import type { AnyProcedure, Procedure } from "./procedure.ts";
import { onTimeoutOrAbort } from "./wait-limits.ts";
import type { XdrReader } from "./xdr.ts";

/** Maximum number of calls in flight. The daemon's `max_client_requests` is 5, and one slot is left for keepalive. */
export const callsInFlightMaximum = 4;

const domainReference = nullable(struct({ name: text, uuid, id: int32 }));
const networkReference = nullable(struct({ name: text, uuid }));

/** libvirt's `virNetMessageError`. */
export const errorReply = struct({
  code: int32,
  domain: int32,
  message: nullable(text),
  level: int32,
  domainReference,
  str1: nullable(text),
  str2: nullable(text),
  str3: nullable(text),
  int1: int32,
  int2: int32,
  networkReference,
});

type Outcome = { readonly value: unknown } | { readonly error: LibvirtError };

interface PendingCall {
  readonly procedure: AnyProcedure;
  readonly frame: Buffer;
  sent: boolean;
  /** Settles the call. Only the first outcome has an effect. */
  settle: (outcome: Outcome) => void;
}

export class CallQueue {
  readonly #write: (frame: Buffer) => void;
  readonly #deadlineMs: number;
  readonly #waiting = new Set<PendingCall>();
  readonly #inFlight = new Map<number, PendingCall>();
  #lastSerial = 0;
  #failure: LibvirtError | undefined;

  constructor(write: (frame: Buffer) => void, deadlineMs: number) {
    this.#write = write;
    this.#deadlineMs = deadlineMs;
  }

  get free(): boolean {
    return this.#failure === undefined && this.#inFlight.size < callsInFlightMaximum;
  }

  /** The number of calls that the daemon has not answered, including those that have timed out. */
  get unanswered(): number {
    return this.#inFlight.size;
  }

  /**
   * Queues a call and sends it when a slot is free. `onResult` runs before any later frame is processed.
   * @throws LibvirtError as a rejection: libvirt's own error, `DEADLINE`, `ABORTED`, `DECODE`, `ENCODE`, or the reason
   * why the connection ended
   */
  submit<Args extends readonly unknown[], Result>(
    procedure: Procedure<Args, Result>,
    args: Args,
    options: CallOptions = {},
    onResult?: (result: Result) => void,
  ): Promise<Result> {
    const { signal, deadlineMs = this.#deadlineMs } = options;
    return new Promise((resolve, reject) => {
      const frame = encodeCall(procedure, args);
      if (this.#failure !== undefined) throw errorForProcedure(this.#failure, procedure.name, false);
      const call: PendingCall = {
        procedure,
        frame,
        sent: false,
        settle: (outcome) => {
          disarm();
          this.#waiting.delete(call);
          call.settle = () => {};
          if ("error" in outcome) return reject(outcome.error);
          onResult?.(outcome.value as Result);
          resolve(outcome.value as Result);
        },
      };
      if (signal?.aborted) throw cancellationError("ABORTED", call, signal);
      const disarm = onTimeoutOrAbort({ signal, deadlineMs }, (code) =>
        call.settle({ error: cancellationError(code, call, signal) }),
      );
      this.#waiting.add(call);
      this.#sendNext();
    });
  }

  /** @throws LibvirtError `PROTOCOL` if no such call is in flight, since the stream can then no longer be trusted */
  reply(header: FrameHeader, reader: XdrReader): void {
    const call = this.#inFlight.get(header.serial);
    if (call === undefined) {
      throw clientError("PROTOCOL", `libvirt answered call ${header.serial}, which is not waiting for an answer`);
    }
    if (call.procedure.number !== header.procedure || call.procedure.program !== header.program) {
      throw clientError("PROTOCOL", `libvirt answered call ${header.serial} as another procedure, ${header.procedure}`);
    }
    this.#inFlight.delete(header.serial);
    call.settle(decodeReply(call.procedure, header, reader));
    this.#sendNext();
  }

  fail(error: LibvirtError): void {
    this.#failure ??= error;
    const calls = [...this.#inFlight.values(), ...this.#waiting];
    this.#inFlight.clear();
    for (const call of calls) call.settle({ error: errorForProcedure(error, call.procedure.name, call.sent) });
  }

  #sendNext(): void {
    for (const call of this.#waiting) {
      if (!this.free) return;
      this.#waiting.delete(call);
      call.sent = true;
      this.#lastSerial = (this.#lastSerial % 0xffff_ffff) + 1;
      setSerial(call.frame, this.#lastSerial);
      this.#inFlight.set(this.#lastSerial, call);
      this.#write(call.frame);
    }
  }
}

function encodeCall(procedure: AnyProcedure, args: readonly unknown[]): Buffer {
  const header = {
    program: procedure.program,
    version: programVersion,
    procedure: procedure.number,
    type: messageType.call,
    serial: 0,
    status: messageStatus.ok,
  };
  return encodeFrame(header, (writer) => {
    procedure.args.forEach((codec, index) => void codec.encode(writer, args[index]));
  });
}

function decodeReply(procedure: AnyProcedure, header: FrameHeader, reader: XdrReader): Outcome {
  try {
    if (header.status === messageStatus.ok) return { value: decodeWhole(procedure.result, reader) };
    const { code, domain, level, message } = decodeWhole(errorReply, reader);
    return { error: errorFromLibvirt({ code, domain, level }, message ?? "libvirt gave no reason", procedure.name) };
  } catch (cause) {
    if (!(cause instanceof LibvirtError)) throw cause;
    return { error: errorForProcedure(cause, procedure.name, true) };
  }
}

function errorForProcedure(error: LibvirtError, procedure: string, sent: boolean): LibvirtError {
  return new LibvirtError(error.code, `${procedure}: ${error.message}`, { cause: error, procedure, sent });
}

function cancellationError(code: "ABORTED" | "DEADLINE", call: PendingCall, signal?: AbortSignal): LibvirtError {
  const { procedure, sent } = call;
  const where = sent ? "libvirt had not answered yet" : "the call was still queued";
  const who = code === "DEADLINE" ? "the deadline passed" : "the caller aborted";
  return clientError(code, `${procedure.name}: ${who}; ${where}`, {
    cause: signal?.reason,
    procedure: procedure.name,
    sent,
  });
}
