/**
 * Runs `berth` from the entry file in argv[2], and makes libp2p throw by writing to the first inbound TCP connection
 * after it has closed. argv[3] selects the caller of that write: Node's event loop or Berth's code. The write is a
 * bound function, so that this file does not appear in the stack trace.
 */
const [entry = "", caller, ...args] = process.argv.slice(2);

const { addEventListener } = EventTarget.prototype;
EventTarget.prototype.addEventListener = function (this: EventTarget & { send(data: Uint8Array): void }, ...listener) {
  if (this.constructor.name === "TCPSocketMultiaddrConnection") {
    EventTarget.prototype.addEventListener = addEventListener;
    const write = this.send.bind(this, new Uint8Array(1));
    this.addEventListener("close", () => (caller === "berth" ? writeFromBerth(write) : setImmediate(write)));
  }
  addEventListener.apply(this, listener);
};

/** Makes Berth's code perform the write, by substituting it once for `performance.now` in the peer network's tick. */
function writeFromBerth(write: () => void): void {
  const { now } = performance;
  Object.defineProperty(performance, "now", {
    configurable: true,
    get() {
      if (!new Error().stack?.includes("AwakeClock.tick")) return now;
      Reflect.deleteProperty(performance, "now");
      return write;
    },
  });
}

const { main } = await import(entry);
process.exitCode = await main(args);

export {};
