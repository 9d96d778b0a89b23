/** This proxy exists because a browser cannot open a Unix socket, and an agent in a test has no TCP port. */
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";

export interface PageServer {
  readonly url: string;
  close(): Promise<void>;
}

export async function servePage(socketPath: () => string): Promise<PageServer> {
  const server = createServer((incoming, reply) => {
    const { method, url: path } = incoming;
    const forwarded = request({ socketPath: socketPath(), method, path, agent: false }, (response) => {
      reply.writeHead(response.statusCode ?? 502, response.headers);
      response.pipe(reply);
    });
    forwarded.on("error", () => reply.destroy());
    forwarded.end();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    close: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
