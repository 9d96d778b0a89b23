/** TLS needs a certificate, which Node cannot create. This is the minimum of RFC 5280; only its key is checked. */
import { createPublicKey, type KeyObject, sign } from "node:crypto";
import type { TLSSocket } from "node:tls";

const tags = { integer: 0x02, bits: 0x03, id: 0x06, text: 0x0c, time: 0x18, sequence: 0x30, set: 0x31 };

function der(tag: keyof typeof tags, ...parts: readonly Buffer[]): Buffer {
  const body = Buffer.concat(parts);
  return Buffer.concat([Buffer.from([tags[tag], ...(body.length < 0x80 ? [] : [0x81]), body.length]), body]);
}

export function hostCertificate(key: KeyObject): { readonly key: string; readonly cert: string } {
  const ed25519 = der("sequence", der("id", Buffer.from("2b6570", "hex")));
  const commonName = der("sequence", der("id", Buffer.from("550403", "hex")), der("text", Buffer.from("berth")));
  const name = der("sequence", der("set", commonName));
  const always = ["19700101000000Z", "99991231235959Z"].map((time) => der("time", Buffer.from(time)));
  const publicKey = createPublicKey(key).export({ format: "der", type: "spki" });
  const body = der(
    "sequence",
    der("integer", Buffer.of(1)),
    ed25519,
    name,
    der("sequence", ...always),
    name,
    publicKey,
  );
  const signed = der("sequence", body, ed25519, der("bits", Buffer.of(0), sign(null, body, key)));
  return {
    key: key.export({ format: "pem", type: "pkcs8" }).toString(),
    cert: `-----BEGIN CERTIFICATE-----\n${signed.toString("base64")}\n-----END CERTIFICATE-----\n`,
  };
}

/** Whether the peer proved in the handshake that it holds this key. */
export function holdsKey(socket: TLSSocket, key: KeyObject): boolean {
  const presented = socket.getPeerX509Certificate()?.publicKey;
  return presented?.asymmetricKeyType === "ed25519" && presented.equals(key);
}
