import { type Options, Packr } from "msgpackr";
import type { ZodType } from "zod";
import { isPlainMessagePack } from "./wire-shape.ts";

export const frameBytesMax = 64 * 1024;

// Records are disabled because they would be state shared with a peer. Maps as objects and 64-bit numbers as bigint
// give each byte string exactly one decoding. An `undefined` property is encoded as absent, which means the same.
const options: Options & { readonly skipValues: readonly unknown[] } = {
  useRecords: false,
  mapsAsObjects: true,
  int64AsType: "bigint",
  moreTypes: false,
  skipValues: [undefined],
};
const packr = new Packr(options);

export type Decoded<T> =
  | { readonly kind: "ok"; readonly value: T }
  | { readonly kind: "oversize" }
  | { readonly kind: "malformed"; readonly reason: string };

export function encodeFrame(value: unknown): Uint8Array {
  return packr.pack(value);
}

/** Size and structure are checked first, so that the decoder never sees oversized or unsafe input. */
export function decodeFrame<T>(bytes: Uint8Array, schema: ZodType<T>): Decoded<T> {
  if (bytes.length > frameBytesMax) return { kind: "oversize" };
  if (!isPlainMessagePack(bytes)) return { kind: "malformed", reason: "not plain MessagePack" };
  let value: unknown;
  try {
    value = packr.unpack(bytes);
  } catch (error) {
    return { kind: "malformed", reason: error instanceof Error ? error.message : "not MessagePack" };
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return { kind: "ok", value: parsed.data };
  const issue = parsed.error.issues[0];
  return {
    kind: "malformed",
    reason: `${issue?.path.join(".") ?? ""}: ${issue?.message ?? "does not match the schema"}`,
  };
}
