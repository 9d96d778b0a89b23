import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as delay } from "node:timers/promises";

const retryMs = 250;

/** Both ends call this at about the same time. Like DRBD, it needs a connection in only one direction. */
export async function probeLink(own: string, peer: string, port: number, limitMs = 10_000): Promise<boolean> {
  const done = new AbortController();
  let isConnected = false;
  const succeed = () => {
    isConnected = true;
    done.abort();
  };
  const server = createServer((socket) => {
    succeed();
    socket.destroy();
  });
  await once(server.listen(port, own), "listening");
  const signal = AbortSignal.any([done.signal, AbortSignal.timeout(limitMs)]);
  while (!signal.aborted) {
    const socket = connect({ host: peer, port, localAddress: own });
    // A refusal can arrive after the wait has been aborted, and would then end the process.
    socket.on("error", () => {});
    await once(socket, "connect", { signal }).then(succeed, () => delay(signal.aborted ? 0 : retryMs));
    socket.destroy();
  }
  server.close();
  return isConnected;
}
