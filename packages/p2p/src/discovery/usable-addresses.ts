import { createServer } from "node:net";

/** One of two networks may be down. If no address is usable, returns all, so that listening reports a useful error. */
export async function usableAddresses(listen: readonly string[]): Promise<readonly string[]> {
  if (listen.length < 2) return listen;
  const missing = await Promise.all(listen.map(isMissing));
  return missing.every(Boolean) ? listen : listen.filter((_, index) => !missing[index]);
}

/** Tests by binding, because `os.networkInterfaces` omits some usable addresses, as on an interface without carrier. */
function isMissing(address: string): Promise<boolean> {
  const host = /^\/ip[46]\/([^/]+)\//.exec(address)?.[1];
  if (host === undefined) return Promise.resolve(false);
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const server = createServer().on("error", ({ code }: NodeJS.ErrnoException) => resolve(code === "EADDRNOTAVAIL"));
  server.listen({ host, port: 0, exclusive: true }, () => server.close(() => resolve(false)));
  return promise;
}
