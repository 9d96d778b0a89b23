/**
 * Version 1 of the lease channel's datagrams: about 150 bytes and at most 512, below any MTU.
 *
 *     version (1)  kind (1)  sender (8)  cfg, inc, life, attempt (4 doubles)  nonce (UTF-8)  Ed25519 signature (64)
 *
 * The signature also covers the fleet's id and both host names, which are not sent.
 */
import { hash, type KeyObject, sign, verify } from "node:crypto";
import type { Extension, HostId } from "@berth/claims";

/**
 * A datagram of the lease channel. A probe tests whether datagrams get through, and its reply echoes `attempt`. The
 * `nonce` of a standby's probe is a query.
 */
export type Datagram = Omit<Extension, "kind"> & { readonly kind: (typeof kinds)[number] };

export interface Route {
  readonly fleet: string;
  readonly from: HostId;
  readonly to: HostId;
}

const version = 1;
const kinds = ["extend", "extended", "probe", "probed"] as const;
const numbers = ["cfg", "inc", "life", "attempt"] as const;
const numbersAt = 10;
const nonceAt = numbersAt + 8 * numbers.length;
const signatureBytes = 64;
const datagramBytesMax = 512;

export function senderTag(host: HostId): string {
  return hash("sha256", host, "hex").slice(0, 16);
}

/** The sender's tag is not yet verified. Undefined if the bytes cannot be a datagram of this version. */
export function claimedSender(bytes: Buffer): string | undefined {
  const fits = bytes.length >= nonceAt + signatureBytes && bytes.length <= datagramBytesMax;
  return fits && bytes[0] === version ? bytes.toString("hex", 2, numbersAt) : undefined;
}

export function encodeDatagram(datagram: Datagram, route: Route, signer: KeyObject): Buffer {
  const head = Buffer.alloc(nonceAt);
  head.set([version, kinds.indexOf(datagram.kind)]);
  head.write(senderTag(route.from), 2, "hex");
  for (const [index, name] of numbers.entries()) head.writeDoubleBE(datagram[name], numbersAt + 8 * index);
  const body = Buffer.concat([head, Buffer.from(datagram.nonce)]);
  return Buffer.concat([body, sign(null, signedBytes(route, body), signer)]);
}

/** Decodes a datagram. Returns undefined unless `route.from` signed it for `route.to`. */
export function decodeDatagram(bytes: Buffer, route: Route, publicKey: KeyObject): Datagram | undefined {
  if (claimedSender(bytes) === undefined) return undefined;
  const body = bytes.subarray(0, -signatureBytes);
  const kind = kinds[body.readUInt8(1)];
  if (kind === undefined || !verify(null, signedBytes(route, body), publicKey, bytes.subarray(-signatureBytes)))
    return undefined;
  const [cfg = 0, inc = 0, life = 0, attempt = 0] = numbers.map((_, index) => body.readDoubleBE(numbersAt + 8 * index));
  if (![cfg, inc, life, attempt].every(Number.isSafeInteger)) return undefined;
  return { kind, cfg, inc, life, attempt, nonce: body.toString("utf8", nonceAt) };
}

function signedBytes({ fleet, from, to }: Route, body: Buffer): Buffer {
  return Buffer.concat([Buffer.from(`berth-lease\0${fleet}\0${from}\0${to}\0`), body]);
}
