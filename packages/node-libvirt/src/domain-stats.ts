/** libvirt sends bulk statistics as typed parameters. The most common ones are also exposed as fields. */
import { array, type Codec, mapped, struct, text } from "./codec.ts";
import { type DomainStateReason, domainStateReason } from "./domain-state.ts";
import { clientError } from "./errors.ts";
import { type Domain, domainHandle } from "./handle.ts";
import type { XdrReader, XdrWriter } from "./xdr.ts";

/** Value of a libvirt typed parameter. Integers above 2^53 are rounded to the nearest double. */
export type TypedValue = number | boolean | string;

/** Statistics of one domain. A group is absent if it was not requested or the driver does not support it. */
export interface DomainStats {
  readonly domain: Domain;
  readonly state?: DomainStateReason;
  /** Number of vCPUs: live values for a running domain, otherwise the configured ones. */
  readonly vcpu?: { readonly current: number; readonly maximum: number };
  readonly balloon?: { readonly currentKib: number; readonly maximumKib: number };
  /** All values under libvirt's own names, such as `cpu.time`. */
  readonly params: ReadonlyMap<string, TypedValue>;
}

/** libvirt's `VIR_TYPED_PARAM_*` constants. */
const kind = { int: 1, uint: 2, llong: 3, ullong: 4, double: 5, boolean: 6, string: 7 } as const;

const valueBytesMinimum = 8;

function encodeTypedValue(writer: XdrWriter, value: TypedValue, isSigned: boolean): void {
  if (typeof value === "string") {
    writer.uint32(kind.string);
    text.encode(writer, value);
  } else if (typeof value === "boolean") {
    writer.uint32(kind.boolean);
    writer.int32(value ? 1 : 0);
  } else if (Number.isSafeInteger(value)) {
    writer.uint32(isSigned || value < 0 ? kind.llong : kind.ullong);
    writer.int64(value);
  } else {
    writer.uint32(kind.double);
    writer.float64(value);
  }
}

function decodeTypedValue(reader: XdrReader): TypedValue {
  const type = reader.uint32();
  switch (type) {
    case kind.int:
      return reader.int32();
    case kind.uint:
      return reader.uint32();
    case kind.llong:
      return reader.int64();
    case kind.ullong:
      return reader.uint64();
    case kind.double:
      return reader.float64();
    case kind.boolean:
      return reader.int32() !== 0;
    case kind.string:
      return text.decode(reader);
    default:
      throw clientError("DECODE", `libvirt's answer cannot be read: there is no parameter type ${type}`);
  }
}

/** libvirt's `REMOTE_CONNECT_GET_ALL_DOMAIN_STATS_MAX`. */
const paramsMaximum = 262_144;

/** Inlined for speed, because polling 1000 domains decodes 8000 parameters. */
export const typedParameters: Codec<ReadonlyMap<string, TypedValue>> = {
  bytesMinimum: 4,
  encode: (writer, params) => {
    writer.uint32(params.size);
    for (const [name, value] of params) {
      text.encode(writer, name);
      // libvirt requires the exact type. Of the settable integers only quotas are signed, since -1 means unlimited.
      encodeTypedValue(writer, value, name.endsWith("_quota"));
    }
  },
  decode: (reader) => {
    const params = new Map<string, TypedValue>();
    for (let left = reader.count(paramsMaximum, text.bytesMinimum + valueBytesMinimum); left > 0; left--) {
      params.set(text.decode(reader), decodeTypedValue(reader));
    }
    return params;
  },
};

/** Typed parameters in which a name may be repeated. */
export const repeatedParameters = array<readonly [string, TypedValue]>(
  {
    bytesMinimum: text.bytesMinimum + valueBytesMinimum,
    encode: (writer, [name, value]) => {
      text.encode(writer, name);
      // libvirt requires the exact type, which is `int` for this parameter.
      if (name === "parallel.connections" && typeof value === "number") {
        writer.uint32(kind.int);
        writer.int32(value);
      } else encodeTypedValue(writer, value, false);
    },
    decode: (reader) => [text.decode(reader), decodeTypedValue(reader)],
  },
  paramsMaximum,
);

/** libvirt's `remote_domain_stats_record`. */
export const domainStats: Codec<DomainStats> = mapped(
  struct({ domain: domainHandle, params: typedParameters }),
  ({ domain, params }) => ({ domain, params }),
  ({ domain, params }) => groupStats(domain, params),
);

function groupStats(domain: Domain, params: ReadonlyMap<string, TypedValue>): DomainStats {
  const state = numberOf(params, "state.state");
  const current = numberOf(params, "vcpu.current");
  const maximum = numberOf(params, "vcpu.maximum");
  const currentKib = numberOf(params, "balloon.current");
  const maximumKib = numberOf(params, "balloon.maximum");
  return {
    domain,
    ...(state === undefined ? {} : { state: domainStateReason(state, numberOf(params, "state.reason") ?? 0) }),
    ...(current === undefined || maximum === undefined ? {} : { vcpu: { current, maximum } }),
    ...(currentKib === undefined || maximumKib === undefined ? {} : { balloon: { currentKib, maximumKib } }),
    params,
  };
}

function numberOf(params: ReadonlyMap<string, TypedValue>, name: string): number | undefined {
  const value = params.get(name);
  return typeof value === "number" ? value : undefined;
}
