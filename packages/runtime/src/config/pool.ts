/** A place where Berth creates disks. Pools are signed and stored, so their field names are fixed. */
import * as z from "zod";

export const poolName = z.string().regex(/^[A-Za-z0-9][\w-]{0,31}$/, "up to 32 letters, digits and dashes are needed");
const word = z.string().regex(/^\w[\w.+-]{0,126}$/, "a name of letters, digits, dots and dashes is needed");
const replicaHost = z.object({
  host: z.string().min(1),
  address: z.union([z.ipv4(), z.ipv6()], "an IP address is needed").optional(),
});

/** DRBD's highest rate. */
export const mibPerSecondMax = 4_096;
/** Limits zeroing, copying, comparing and resynchronizing. Release 0.4.0 ignores it. */
const limit = { mibPerSecond: z.int().min(1).max(mibPerSecondMax).exactOptional() };

export const poolSchema = z.discriminatedUnion("type", [
  z.object({
    type: z.literal("dir"),
    ...limit,
    path: z.string().regex(/^(?:\/[^/$\p{Cc}]+)+$/u, "an absolute path is needed"),
  }),
  z.object({
    type: z.literal("rbd"),
    ...limit,
    /** Ceph's pool, with its namespace if there is one. */
    pool: z.string().regex(/^\w[\w./-]*$/, "the name of a Ceph pool is needed"),
    servers: z
      .array(z.string().regex(/^(?:\w[\w.-]*|\[[\da-f:.]+])(?::\d+)?$/i, "HOST or HOST:PORT is needed"))
      .readonly(),
    configFile: z.string().exactOptional(),
    auth: z
      .object({ user: word, type: z.string(), uuid: z.string().exactOptional(), usage: z.string().exactOptional() })
      .exactOptional(),
  }),
  z.object({
    type: z.literal("drbd"),
    ...limit,
    group: word,
    hosts: z
      .tuple([replicaHost, replicaHost], "two hosts are needed")
      .refine(([a, b]) => a.host !== b.host, "two different hosts are needed"),
  }),
]);

export type Pool = z.infer<typeof poolSchema>;
export type PoolOf<Type extends Pool["type"]> = Extract<Pool, { readonly type: Type }>;

/** As `berth pool add` takes it. */
export function poolSource(pool: Pool): string {
  return `${pool.type}:${pool.type === "dir" ? pool.path : pool.type === "rbd" ? pool.pool : pool.group}`;
}

/** Whether a host that runs guests can use the pool. */
export function isPoolHost(pool: Pool, host: string): boolean {
  return pool.type !== "drbd" || pool.hosts.some((each) => each.host === host);
}

/** Whether two pools have the same volumes. Two DRBD pools can share a volume group on one of their hosts. */
export function isSameStorage(a: Pool, b: Pool): boolean {
  const placesOf = (pool: Pool) =>
    pool.type === "drbd" ? pool.hosts.map(({ host }) => host).sort() : pool.type === "rbd" ? pool.servers : [];
  return poolSource(a) === poolSource(b) && placesOf(a).join() === placesOf(b).join();
}
