/** The resource file of a DRBD volume. It is the only record of the volume's port, minor and secret. */
import { existsSync, readdirSync } from "node:fs";
import { isIPv6 } from "node:net";
import { volumeNameIn } from "@berth/domain-xml";
import { poolSchema } from "@berth/runtime/config/pool";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";
import * as z from "zod";
import { markSchema } from "./owner-mark.ts";

export const resourceDirectory = "/etc/drbd.d";
/** A volume's slot gives its port and its minor. DRBD's guide numbers handwritten resources from 7788 and from 0. */
export const slots = { count: 300, firstPort: 7_400, firstMinor: 400 };

export const resourceName = z.string().refine((name) => volumeNameIn(name) === name);
const node = z.object({ name: z.string().regex(/^[\w.-]+$/), address: z.union([z.ipv4(), z.ipv6()]) });

/** Version 1. `nodes` has the order of the pool's hosts. */
export const resourceSchema = z.object({
  version: z.literal(1),
  name: resourceName,
  pool: poolSchema.options[2],
  nodes: z.array(node).length(2),
  slot: z
    .int()
    .min(0)
    .max(slots.count - 1),
  secret: z.string().regex(/^[\da-f]{48}$/),
  bytes: z.int().positive().multipleOf(512),
  /** Release 0.4.0 writes none. */
  mark: markSchema.omit({ fleet: true }).optional(),
});

export type VolumeResource = z.infer<typeof resourceSchema>;

export function resourcePath(name: string): string {
  return `${resourceDirectory}/${name}.res`;
}

/** A minor is used again after a removal, but this link never names another guest's data. */
export function devicePath(name: string): string {
  return `/dev/drbd/by-res/${name}/0`;
}

export function resourceNames(): readonly string[] {
  const files = existsSync(resourceDirectory) ? readdirSync(resourceDirectory) : [];
  return files.flatMap((file) => (file.endsWith(".res") && volumeNameIn(file.slice(0, -4))) || []);
}

export function readResource(name: string): VolumeResource | undefined {
  const header = /^# (\{.*)$/m.exec(readTextOrUndefined(resourcePath(name)) ?? "")?.[1];
  return header === undefined ? undefined : resourceSchema.parse(JSON.parse(header));
}

/** The stated size keeps DRBD from growing into an extension of the logical volumes before that has been erased. */
export function resourceText(resource: VolumeResource, fencePeer: string): string {
  const { name, pool, nodes, slot, secret, bytes } = resource;
  const hosts = nodes.map(
    ({ name: host, address }) =>
      `  on ${host} { address ${isIPv6(address) ? `ipv6 [${address}]` : address}:${slots.firstPort + slot}; }`,
  );
  return `# Berth writes this file from the next line.
# ${JSON.stringify(resource)}
resource ${name} {
  volume 0 {
    device minor ${slots.firstMinor + slot};
    disk /dev/${pool.group}/${name};
    meta-disk /dev/${pool.group}/${name}-meta;
  }
  net { protocol C; ping-int 3; ping-timeout 20; timeout 25; connect-int 3; cram-hmac-alg sha256; shared-secret "${secret}"; }
  disk { size ${bytes / 512}s; fencing resource-and-stonith; c-fill-target 1M; c-min-rate 10M; }
  handlers { fence-peer "${fencePeer}"; }
  startup { wfc-timeout 1; degr-wfc-timeout 1; outdated-wfc-timeout 1; }
${hosts.join("\n")}
}
`;
}
