/** The file's metadata is authenticated too, so that a file cannot be passed off as another fleet's. */
import { createCipheriv, createDecipheriv, randomBytes, scrypt } from "node:crypto";
import { AgentError } from "@berth/runtime/agent-error";
import { z } from "zod";

const base64 = z.string();

export const sealedSchema = z.object({ salt: base64, nonce: base64, tag: base64, text: base64 });

/** Every field is base64. */
export type SealedBytes = z.infer<typeof sealedSchema>;

/** The scrypt parameters. Each passphrase guess costs 128 MiB and a few tenths of a second. */
const cost = { N: 2 ** 17, r: 8, p: 1, maxmem: 256 * 1024 ** 2 };

/** @param associatedData authenticated values that must be the same on decryption */
export async function sealBytes(
  bytes: Uint8Array,
  associatedData: readonly string[],
  passphrase: string,
): Promise<SealedBytes> {
  const [salt, nonce] = [randomBytes(16), randomBytes(12)];
  const cipher = createCipheriv("aes-256-gcm", await deriveKey(passphrase, salt), nonce);
  const text = Buffer.concat([
    cipher.setAAD(Buffer.from(JSON.stringify(associatedData))).update(bytes),
    cipher.final(),
  ]);
  const encoded = (part: Buffer) => part.toString("base64");
  return { salt: encoded(salt), nonce: encoded(nonce), tag: encoded(cipher.getAuthTag()), text: encoded(text) };
}

/** A passphrase, or several candidate forms of it that are tried in order. */
export type Passphrase = string | readonly string[];

/** @throws AgentError NOT_AUTHORISED for a wrong passphrase or a modified file */
export async function openSealed(
  { salt, nonce, tag, text }: SealedBytes,
  associatedData: readonly string[],
  passphrase: Passphrase,
): Promise<Uint8Array> {
  const bytes = (encoded: string) => Buffer.from(encoded, "base64");
  let cause: unknown;
  for (const candidate of new Set([passphrase].flat())) {
    const key = await deriveKey(candidate, bytes(salt));
    try {
      const decipher = createDecipheriv("aes-256-gcm", key, bytes(nonce), { authTagLength: 16 });
      decipher.setAAD(Buffer.from(JSON.stringify(associatedData))).setAuthTag(bytes(tag));
      return Buffer.concat([decipher.update(bytes(text)), decipher.final()]);
    } catch (error) {
      cause = error;
    }
  }
  throw new AgentError("NOT_AUTHORISED", "the passphrase is wrong, or the file is damaged", { cause });
}

function deriveKey(passphrase: string, salt: Uint8Array): Promise<Buffer> {
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>();
  scrypt(passphrase.normalize("NFC"), salt, 32, cost, (error, key) => (error === null ? resolve(key) : reject(error)));
  return promise;
}
