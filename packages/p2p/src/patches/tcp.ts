import type { MultiaddrConnection } from "@libp2p/interface";

/** Returns the bytes received on the TCP transport's private socket, or undefined for other transports. */
export function bytesRead(connection: MultiaddrConnection): number | undefined {
  return (connection as { readonly socket?: { readonly bytesRead: number } }).socket?.bytesRead;
}
