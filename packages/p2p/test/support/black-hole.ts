import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/** A TCP proxy that can drop all traffic without notifying either end, like a failed switch. */
export interface BlackHole extends AsyncDisposable {
  readonly address: string;
  /** Starts dropping all traffic, including new connections. */
  cut(): void;
  /** Lets new connections through again. Earlier connections stay dead, as after a long partition. */
  heal(): void;
}

export async function startBlackHole(target: string): Promise<BlackHole> {
  const port = Number(/tcp\/(\d+)/.exec(target)?.[1]);
  const sockets = new Set<Socket>();
  let isCut = false;
  const server = createServer({ noDelay: true }, (inner) => {
    sockets.add(inner.on("error", () => inner.destroy()));
    if (isCut) {
      inner.pause();
      return;
    }
    const outer = connect({ port, host: "127.0.0.1", noDelay: true });
    sockets.add(outer.on("error", () => outer.destroy()));
    inner.pipe(outer).pipe(inner);
    inner.on("close", () => isCut || outer.destroy());
    outer.on("close", () => isCut || inner.destroy());
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    address: `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`,
    cut() {
      isCut = true;
      for (const socket of sockets) socket.unpipe().pause();
    },
    heal() {
      isCut = false;
    },
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
