import { createServer } from "node:net";

/**
 * Returns the listen addresses that this machine currently has, since one of two networks may be down. If it has none,
 * all are returned, so that listening fails with a useful error.
 */
export async function usableAddresses(listen: readonly string[]): Promise<readonly string[]> {
  if (listen.length < 2) return listen;
  const missing = await Promise.all(listen.map(isMissing));
  return missing.every(Boolean) ? listen : listen.filter((_, index) => !missing[index]);
}

/**
 * Tests an address by binding to it. `os.networkInterfaces` omits some addresses that can be bound, such as those of an
 * interface without carrier.
 */
function isMissing(address: string): Promise<boolean> {
  const host = /^\/ip[46]\/([^/]+)\//.exec(address)?.[1];
  if (host === undefined) return Promise.resolve(false);
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const server = createServer().on("error", ({ code }: NodeJS.ErrnoException) => resolve(code === "EADDRNOTAVAIL"));
  server.listen({ host, port: 0, exclusive: true }, () => server.close(() => resolve(false)));
  return promise;
}
