export function isPublicKey(text: string): boolean {
  return /^(?:ssh|ecdsa|sk)-[\w@.-]+ AAAA[A-Za-z0-9+/]{32,}={0,2}(?: \P{Cc}*)?$/u.test(text);
}

/** The number of fields after the type, from RFC 4253, RFC 5656, RFC 8709 and OpenSSH's PROTOCOL.u2f. */
const keyFields: readonly (readonly [RegExp, number])[] = [
  [/^ssh-ed25519$/, 1],
  [/^(?:ssh-rsa|ecdsa-sha2-nistp\d+|sk-ssh-ed25519@openssh\.com)$/, 2],
  [/^sk-ecdsa-sha2-nistp256@openssh\.com$/, 3],
  [/^ssh-dss$/, 4],
];

/** Whether the line is a public key whose data has the stated type and all fields of that type. */
export function isIntactKey(line: string): boolean {
  if (!isPublicKey(line)) return false;
  const [type = "", encoded = ""] = line.split(" ");
  const bytes = decodeBase64(encoded);
  const fields: number[][] = [];
  let at = 0;
  while (at + 4 <= bytes.length) {
    const end = at + 4 + bytes.slice(at, at + 4).reduce((length, byte) => length * 256 + byte);
    fields.push(bytes.slice(at + 4, end));
    at = end;
  }
  const count = keyFields.find(([pattern]) => pattern.test(type))?.[1] ?? fields.length - 1;
  const innerType = fields[0]?.map((byte) => String.fromCharCode(byte)).join("");
  return encoded.length % 4 === 0 && at === bytes.length && innerType === type && fields.length === count + 1;
}

const base64Digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** This package compiles without Node's types, so it has neither `Buffer` nor `atob`. */
function decodeBase64(text: string): number[] {
  const bytes: number[] = [];
  let [buffer, bits] = [0, 0];
  for (const digit of text.replaceAll("=", "")) {
    buffer = (buffer << 6) | base64Digits.indexOf(digit);
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    bytes.push((buffer >> bits) & 0xff);
  }
  return bytes;
}
