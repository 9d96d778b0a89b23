/** Composable XDR codecs, from which the types of a procedure's arguments and result are inferred. */
import { clientError } from "./errors.ts";
import type { XdrReader, XdrWriter } from "./xdr.ts";

export interface Codec<T> {
  /** Minimum encoded size, which bounds the number of values that a frame can hold. */
  readonly bytesMinimum: number;
  encode(writer: XdrWriter, value: T): void;
  decode(reader: XdrReader): T;
}

export type Value<C> = C extends Codec<infer T> ? T : never;

export const int32: Codec<number> = {
  bytesMinimum: 4,
  encode: (writer, value) => writer.int32(value),
  decode: (reader) => reader.int32(),
};

export const uint32: Codec<number> = {
  bytesMinimum: 4,
  encode: (writer, value) => writer.uint32(value),
  decode: (reader) => reader.uint32(),
};

/** XDR `unsigned hyper`, for sizes, times and versions. Values above 2^53 are rounded to the nearest double. */
export const uint64: Codec<number> = {
  bytesMinimum: 8,
  encode: (writer, value) => writer.uint64(value),
  decode: (reader) => reader.uint64(),
};

/** A Boolean that libvirt sends as an `int`, where any nonzero value is true. */
export const intBoolean: Codec<boolean> = {
  bytesMinimum: 4,
  encode: (writer, value) => writer.int32(value ? 1 : 0),
  decode: (reader) => reader.int32() !== 0,
};

export const nothing: Codec<void> = { bytesMinimum: 0, encode: () => {}, decode: () => {} };

/** libvirt's `REMOTE_STRING_MAX`. */
const textBytesMaximum = 4 << 20;

export const text: Codec<string> = {
  bytesMinimum: 4,
  encode: (writer, value) => writer.string(value, textBytesMaximum),
  decode: (reader) => reader.string(textBytesMaximum),
};

/** A 16-byte UUID, formatted as libvirt does: lowercase hexadecimal with dashes. */
export const uuid: Codec<string> = {
  bytesMinimum: 16,
  encode: (writer, value) => writer.fixedHex(value.replaceAll("-", ""), 16),
  decode: (reader) => {
    const hex = reader.fixedHex(16);
    return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
  },
};

export function opaque(bytesMaximum: number): Codec<Uint8Array> {
  return {
    bytesMinimum: 4,
    encode: (writer, value) => {
      writer.uint32(value.length);
      writer.fixedHex(Buffer.from(value).toString("hex"), value.length);
    },
    decode: (reader) => Buffer.from(reader.fixedHex(reader.count(bytesMaximum, 1)), "hex"),
  };
}

/** A set of host CPUs, encoded as a bitmap. */
export const cpuMap: Codec<readonly number[]> = {
  bytesMinimum: 4,
  encode: (writer, cpus) => {
    // Round up to whole 32-bit words, so that no padding is needed.
    const bytes = Buffer.alloc(4 * Math.ceil((Math.max(0, ...cpus) + 1) / 32));
    for (const cpu of cpus) bytes[cpu >> 3] = (bytes[cpu >> 3] ?? 0) | (1 << (cpu & 7));
    writer.uint32(bytes.length);
    writer.fixedHex(bytes.toString("hex"), bytes.length);
  },
  decode: (reader) => {
    const bytes = Buffer.from(reader.fixedHex(reader.count(mapBytesMaximum, 1)), "hex");
    return [...bytes].flatMap((byte, index) =>
      range8.filter((offset) => byte & (1 << offset)).map((at) => 8 * index + at),
    );
  },
};

/** libvirt's `REMOTE_CPUMAP_MAX`. */
const mapBytesMaximum = 2048;
const range8 = [0, 1, 2, 3, 4, 5, 6, 7];

/** A C array `char name[length]`: one XDR unit per character, NUL-terminated if the string is shorter. */
export function characters(length: number): Codec<string> {
  return {
    bytesMinimum: 4 * length,
    encode: (writer, value) => {
      for (let index = 0; index < length; index++) writer.int32(value.charCodeAt(index) || 0);
    },
    decode: (reader) => {
      const codes = Array.from({ length }, () => reader.int32() & 0xff);
      const end = codes.indexOf(0);
      return String.fromCharCode(...(end < 0 ? codes : codes.slice(0, end)));
    },
  };
}

/** An optional value. `undefined` is encoded like null. */
export function nullable<T>(item: Codec<T>): Codec<T | null | undefined> {
  return {
    bytesMinimum: 4,
    encode: (writer, value) => {
      writer.bool(value !== null && value !== undefined);
      if (value !== null && value !== undefined) item.encode(writer, value);
    },
    decode: (reader) => (reader.bool() ? item.decode(reader) : null),
  };
}

export function array<T>(item: Codec<T>, itemsMaximum: number): Codec<readonly T[]> {
  return {
    bytesMinimum: 4,
    encode: (writer, values) => {
      if (values.length > itemsMaximum) {
        throw clientError("ENCODE", `a list of ${values.length} items exceeds libvirt's limit of ${itemsMaximum}`);
      }
      writer.uint32(values.length);
      for (const value of values) item.encode(writer, value);
    },
    decode: (reader) => {
      const values: T[] = [];
      for (let left = reader.count(itemsMaximum, item.bytesMinimum); left > 0; left--) values.push(item.decode(reader));
      return values;
    },
  };
}

/** A struct whose fields are encoded in the key order of `fields`. */
export function struct<Fields extends Readonly<Record<string, Codec<unknown>>>>(
  fields: Fields,
): Codec<{ readonly [Name in keyof Fields]: Value<Fields[Name]> }> {
  type Struct = { readonly [Name in keyof Fields]: Value<Fields[Name]> };
  // `Object.entries` loses the association between field and codec types, which `Struct` restores.
  const entries = Object.entries<Codec<unknown>>(fields).map(([name, codec]) => ({ name, codec }));
  return {
    bytesMinimum: entries.reduce((sum, { codec }) => sum + codec.bytesMinimum, 0),
    encode: (writer, value: Struct) => {
      for (const { name, codec } of entries) codec.encode(writer, value[name]);
    },
    decode: (reader) => {
      const value: Record<string, unknown> = {};
      for (const { name, codec } of entries) value[name] = codec.decode(reader);
      return value as Struct;
    },
  };
}

export function mapped<Wire, T>(wire: Codec<Wire>, toWire: (value: T) => Wire, fromWire: (wire: Wire) => T): Codec<T> {
  return {
    bytesMinimum: wire.bytesMinimum,
    encode: (writer, value) => wire.encode(writer, toWire(value)),
    decode: (reader) => fromWire(wire.decode(reader)),
  };
}

/** Named flags of a call. An omitted flag is false. */
export type Flags<Name extends string> = { readonly [N in Name]?: boolean | undefined };

export function flags<Name extends string>(bits: Readonly<Record<Name, number>>): Codec<Flags<Name> | undefined> {
  const names = Object.keys(bits) as Name[];
  const toWire = (chosen: Flags<Name> | undefined) => {
    let wire = 0;
    for (const name of Object.keys(chosen ?? {}) as Name[]) {
      if (!Object.hasOwn(bits, name)) throw new TypeError(`unknown flag ${name}; valid flags are ${names.join(", ")}`);
      if (chosen?.[name] === true) wire |= bits[name];
    }
    return wire >>> 0;
  };
  const fromWire = (wire: number) =>
    Object.fromEntries(names.filter((name) => wire & bits[name]).map((name) => [name, true])) as Flags<Name>;
  return mapped(uint32, toWire, fromWire);
}

/** Returns `1 << index` as in libvirt's headers, but unsigned, so that it is also correct for bit 31. */
export function bit(index: number): number {
  return 2 ** index;
}

/** An enum numbered from 0. A number beyond `names`, from a newer libvirt, decodes as `unknown`. */
export function enumeration<Name extends string>(names: readonly Name[], unknown: NoInfer<Name>): Codec<Name> {
  const toWire = (name: Name) => {
    const number = names.indexOf(name);
    if (number < 0) throw new TypeError(`${JSON.stringify(name)} is not one of ${names.join(", ")}`);
    return number;
  };
  return mapped(int32, toWire, (number) => names[number] ?? unknown);
}

/** Decodes a value that must span the whole payload. @throws LibvirtError `DECODE` */
export function decodeWhole<T>(codec: Codec<T>, reader: XdrReader): T {
  const value = codec.decode(reader);
  reader.end();
  return value;
}
