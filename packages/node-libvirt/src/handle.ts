/** Handles are plain data: they hold no resources and stay valid after a reconnect. */
import {
  array,
  type Codec,
  type Flags,
  flags,
  int32,
  mapped,
  nullable,
  struct,
  text,
  uint32,
  uuid,
  type Value,
} from "./codec.ts";

/** libvirt's `REMOTE_DOMAIN_LIST_MAX`. Networks, pools and volumes have the same limit. */
export const listMaximum = 16_384;

/** libvirt's `remote_nonnull_domain`. */
export const domainHandle = struct({ name: text, uuid, id: int32 });
/** libvirt's `remote_nonnull_network`. */
export const networkHandle = struct({ name: text, uuid });
/** libvirt's `remote_nonnull_storage_pool`. */
export const poolHandle = struct({ name: text, uuid });
/** libvirt's `remote_nonnull_storage_vol`. */
export const volumeHandle = struct({ pool: text, name: text, key: text });

/** Handle of a domain. `uuid` is lowercase with dashes, and `id` is -1 while the domain is inactive. */
export type Domain = Value<typeof domainHandle>;
export type Network = Value<typeof networkHandle>;
export type StoragePool = Value<typeof poolHandle>;
/** Handle of a volume: the name of its pool, its name, and its key, which for a file is the path. */
export type StorageVolume = Value<typeof volumeHandle>;

export const nullableDomain = nullable(domainHandle);
export const nullableNetwork = nullable(networkHandle);

/** `need_results` requests the items rather than only their count. */
export function listFilter<Name extends string>(bits: Readonly<Record<Name, number>>): Codec<Flags<Name> | undefined> {
  const wire = struct({ needResults: int32, filter: flags(bits) });
  return mapped(
    wire,
    (filter) => ({ needResults: 1, filter }),
    ({ filter }) => filter,
  );
}

/** Result of a list call: the items, followed by a redundant count. */
export function listed<T>(item: Codec<T>): Codec<readonly T[]> {
  const wire = struct({ items: array(item, listMaximum), count: uint32 });
  return mapped(
    wire,
    (items) => ({ items, count: items.length }),
    ({ items }) => items,
  );
}

/** An argument followed by a reserved flags word, which is always zero. */
export function withoutFlags<T>(codec: Codec<T>): Codec<T> {
  const wire = struct({ value: codec, flags: uint32 });
  return mapped(
    wire,
    (value) => ({ value, flags: 0 }) as Value<typeof wire>,
    ({ value }) => value as T,
  );
}
