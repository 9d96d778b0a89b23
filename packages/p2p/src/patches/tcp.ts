import type { MultiaddrConnection } from "@libp2p/interface";

/** Read from the TCP transport's private socket; undefined for other transports. */
export function bytesRead(connection: MultiaddrConnection): number | undefined {
  return (connection as { readonly socket?: { readonly bytesRead: number } }).socket?.bytesRead;
}
