import { basename } from "node:path";
import * as z from "zod";
import { type FenceDevice, type FencingConfig, fenceKinds } from "./fencing.ts";
import { listOf } from "./list-schema.ts";

const secretName = /^(?!.*[_-](?:script|file|path)$).*(?:passw|secret|token|community|api[_-]?key|[_-]kg$)/i;

const value = z.union(
  [z.string(), z.number(), z.boolean(), z.strictObject({ file: z.string().startsWith("/") })],
  "a value, or { file: /absolute/path } for a secret, is needed",
);

const parameters = z.record(z.string(), value).superRefine((all, context) => {
  for (const [name, given] of Object.entries(all)) {
    const message = parameterFault(name, given);
    if (message !== undefined) context.addIssue({ code: "custom", path: [name], message });
  }
});

function parameterFault(name: string, given: z.infer<typeof value>): string | undefined {
  if (!/^[a-z][\w-]*$/i.test(name)) return "a parameter's name has letters, digits, _ and - only";
  if (/^(?:action|option)$/i.test(name)) return "Berth sets the action; see fencing.action";
  if (name.startsWith("pcmk_")) return "this is a setting of Pacemaker; put what differs by host under hosts";
  if (typeof given === "object") return undefined;
  if (secretName.test(name)) return "put the secret in a file that only root can read, and write { file: /its/path }";
  return /\p{Cc}/u.test(String(given)) ? "a value must be one line without control characters" : undefined;
}

const device = z.strictObject({
  agent: z
    .string()
    .regex(/^(?:fence_\w+|\/\S+)$/, "a fence agent such as fence_ipmilan, or an absolute path, is needed")
    .refine((agent) => !/\bfence_heuristics_/.test(agent), "this agent fences nothing"),
  cuts: z.enum(fenceKinds).optional(),
  parameters: parameters.optional(),
  hosts: z
    .record(z.string().min(1), parameters)
    .refine((hosts) => Object.keys(hosts).length > 0, "at least one host is needed"),
});

const section = z.strictObject({
  action: z.enum(["off", "reboot"]).optional(),
  devices: z.record(z.string().regex(/^[\w.-]+$/), device, {
    error: ({ code }) => (code === "invalid_key" ? "a device's name has letters, digits, _, . and - only" : undefined),
  }),
  levels: z
    .array(listOf(z.string(), { min: 1 }), "a list of levels such as [ipmi, [pdu_a, pdu_b]] is needed")
    .optional(),
});

export const fencingSchema = section.superRefine((content, context) => {
  const { devices, levels } = toFencing(content);
  const fault = (message: string) => context.addIssue({ code: "custom", path: ["levels"], message });
  const named = levels.flat();
  for (const name of named) if (!devices.some((each) => each.name === name)) fault(`no device is named "${name}"`);
  for (const { name, cuts } of devices) {
    if (cuts === "nfs-locks" && named.includes(name)) fault(`${name} stops no write and always runs last: remove it`);
    if (cuts !== "nfs-locks" && !named.includes(name)) fault(`${name} is in no level, so it would never be used`);
  }
});

export function toFencing(content: z.infer<typeof section>): FencingConfig {
  const devices = Object.entries(content.devices).map(([name, given]) => toDevice(name, given));
  // The default is one level. With a level per device, cutting one of two power supplies would count as a fence.
  const all = devices.filter(({ cuts }) => cuts !== "nfs-locks").map(({ name }) => name);
  return { action: content.action ?? "off", devices, levels: content.levels ?? [all] };
}

function toDevice(name: string, { agent, cuts, parameters: common, hosts }: z.infer<typeof device>): FenceDevice {
  const merged = (own: z.infer<typeof parameters>) =>
    Object.fromEntries(
      Object.entries({ ...common, ...own }).map(([key, given]) => [
        key,
        typeof given === "object" ? given : String(typeof given === "boolean" ? Number(given) : given),
      ]),
    );
  return {
    name,
    agent: agent.startsWith("/") ? agent : `/usr/sbin/${agent}`,
    cuts: cuts ?? kindOf(basename(agent)),
    hosts: Object.fromEntries(Object.entries(hosts).map(([host, own]) => [host, merged(own)])),
  };
}

function kindOf(agent: string): FenceDevice["cuts"] {
  if (agent === "fence_nfsd") return "nfs-locks";
  return /^fence_(?:scsi|mpath|brocade|cisco_mds|sanbox2|ifmib)$/.test(agent) ? "san" : "power";
}
