/** The `meta` tags that Berth interprets on a guest. A tag without a value is a label, and all others are ignored. */
import type { PlacementTags } from "@berth/model";
import { splitList } from "@berth/model/typed-list";
import { evaluateClassExpression } from "../class-expression/class-expression.ts";
import type { PromiseIteration } from "../evaluate/run-promise.ts";

/** Allowed values and description of each tag. Editors show them, and docs/meta-tags.md is generated from them. */
const table = [
  [
    "priority",
    [
      "a whole number from 0 to 99",
      "Guests with a higher priority are placed and started first; 0 may be shut down when memory is short. Default 50.",
    ],
  ],
  ["apart", ["the name of one group", "Guests of this group go to different hosts."]],
  ["with", ["the name of one group", "Guests of this group go to the same host."]],
  ["prefer", ["a class expression", "The guest goes to a host of this class if one can take it."]],
  [
    "up",
    [
      "agent, or whole seconds",
      "When the guest counts as up for guests that depend on it. Default: as soon as it runs.",
    ],
  ],
  [
    "agent_timeout",
    [
      "whole seconds from 10 to 86400, or never",
      "Restart the guest when its guest agent stops answering, and its disks and network are idle, for this long. Default: that of `guest_defaults`, or never.",
    ],
  ],
  [
    "mode",
    [
      "quorum or gossip",
      "quorum: never runs on two hosts. gossip: runs without quorum, and may run on both sides of a partition.",
    ],
  ],
  [
    "on_isolated",
    [
      "pause, run_if_pinned, hold, down, pause_then_down:SECONDS or run",
      "What happens to the guest when its host loses the lease.",
    ],
  ],
  ["on_shutdown", ["restart or stop", "stop: after a shutdown from inside it stays off until `berth start`."]],
  ["keep", ["longest_running or newest_epoch", "Which of two copies survives. Default: longest_running."]],
  ["data", ["persistent or disposable", "disposable: it may start from a fresh or per-host image on any host."]],
  ["cloud_user", ["a user name", "The login that cloud-init creates at the first boot. Default: berth."]],
  ["cloud_key", ["one SSH public key", "A key for that login. The tag may be repeated."]],
  ["cloud_password", ["a hash, as `openssl passwd -6` prints it", "Allows a login at the console."]],
  ["cloud_user_data", ["base64, on one line", "Your own user data for cloud-init."]],
  [
    "cloud_hotplug",
    ["online", "With another `cloud_` tag, installs a udev rule that makes the guest use added CPUs and memory."],
  ],
  ["cloud_default_user", ["keep", "cloud-init also creates the image's default user."]],
  [
    "cloud_address",
    [
      "an IP address with its prefix length",
      "A static address for a guest with a login or user data. The tag may be repeated.",
    ],
  ],
  [
    "cloud_gateway",
    ["an IP address", "With `cloud_address`, the default gateway. There may be one for IPv4 and one for IPv6."],
  ],
  ["cloud_dns", ["an IP address", "With `cloud_address`, a DNS server. The tag may be repeated."]],
  ["libvirt_firmware", ["efi", "The guest is built with UEFI. An existing guest keeps its firmware."]],
  [
    "berth_disk_cache",
    ["none", "The disk of `env_disk` is built with `cache='none'`. An existing guest keeps its mode."],
  ],
  [
    "berth_backup",
    [
      "off, plain or scan",
      "off: the guest gets no scheduled backups. plain: its encrypted disks may be backed up without their encryption. scan: each backup reads all of its data. The tag may be repeated.",
    ],
  ],
  ["berth_backup_every", ["minutes or hours from 15m to 24h", "How often the guest is backed up. Default: 24h."]],
  [
    "berth_shutdown_timeout",
    [
      "whole seconds from 0 to 86400",
      "How long the guest may take to shut down before it is powered off. Default: the host's `shutdown_timeout`.",
    ],
  ],
  [
    "berth_note",
    ["text, in which `%24` stands for `$` as in a URL", "Shown beside the guest, also on the status page."],
  ],
  ["berth_protect", ["yes or no", "yes: `berth delete`, `restore` and `snapshot revert` refuse the guest."]],
  [
    "libvirt_device",
    [
      "libvirt's XML of one device",
      "Adds the device, as `berth attach` does, but creates no image. Removing the tag removes the device.",
    ],
  ],
  [
    "berth_disk_file",
    [
      "a file name that ends with .qcow2",
      "The disk of `env_disk` has this name instead of NAME.qcow2, which another guest of that name has or had. Two promises cannot have the same one.",
    ],
  ],
  [
    "berth_id",
    [
      "set by `berth new`, `clone`, `restore` and `rename`",
      "Says which guest the promise means, and gives it its UUID. Remove it from a promise that you copy.",
    ],
  ],
  [
    "berth_created",
    [
      "set by `berth new` and `berth clone`",
      "The first start need not wait for every host. The tag has no effect under another name or in another fleet.",
    ],
  ],
] as const;

export type MetaTag = (typeof table)[number][0];
export const metaTags: ReadonlyMap<string, TagManual> = new Map<string, TagManual>(table);
type TagManual = readonly [takes: string, doc: string];

/** Every reader uses this, so that a tag has no effect until the table documents it. */
export function parseMetaTag(entry: string): { readonly tag?: MetaTag; readonly value: string } {
  const [, name = "", value = ""] = /^\s*(\w+)\s*=(.*)$/s.exec(entry) ?? [];
  return { ...(metaTags.has(name) && { tag: name as MetaTag }), value: value.trim() };
}

const repeatableTags: readonly MetaTag[] = ["apart", "with", "prefer", "cloud_address", "cloud_gateway", "cloud_dns"];

/**
 * Advice for an invalid value that looks like a list. A tag takes one value, because `meta` is already a list, and
 * because hosts of older releases would ignore a tag that others split.
 */
export function listAdvice(entry: string): string {
  const { tag, value } = parseMetaTag(entry);
  const items = splitList(value);
  if (tag === undefined || !repeatableTags.includes(tag) || items.length < 2) return "";
  return ` (repeat the tag for each value: ${items.map((item) => `"${tag}=${item}"`).join(", ")})`;
}

/** Reads the placement tags. An invalid tag causes a warning and is ignored. */
export function readPlacement(
  iteration: PromiseIteration,
  meta: readonly string[],
): { readonly placement?: PlacementTags } {
  let placement: PlacementTags = {};
  for (const entry of meta) {
    const { tag, value } = parseMetaTag(entry);
    if (tag === undefined) continue;
    const read = readTag(tag, value, placement, iteration);
    if (read !== false) placement = { ...placement, ...read };
    else {
      const message = `meta: ${tag} must be ${metaTags.get(tag)?.[0]}, not ${JSON.stringify(value)}${listAdvice(entry)}; the tag is ignored`;
      const { position } = iteration.attributes.get("meta")?.value ?? iteration.promise;
      iteration.context.state.findings.add("GUEST_META_INVALID", position, message, { severity: "warning" });
    }
  }
  return Object.keys(placement).length === 0 ? {} : { placement };
}

function readTag(
  tag: MetaTag,
  value: string,
  before: PlacementTags,
  { context }: PromiseIteration,
): PlacementTags | false {
  const added = (list: readonly string[] = []) => [...new Set([...list, value])];
  switch (tag) {
    case "priority":
      return /^\d\d?$/.test(value) && { priority: Number(value) };
    case "berth_backup":
      return ["off", "plain", "scan"].includes(value) && {};
    case "berth_protect":
      return ["yes", "no"].includes(value) && {};
    case "berth_backup_every":
      return backupPeriodMs(value) !== undefined && {};
    case "berth_shutdown_timeout":
      return /^\d+$/.test(value) && Number(value) <= 86_400 && { shutdownTimeoutSeconds: Number(value) };
    case "up":
      return value === "agent" ? { up: value } : /^\d{1,5}$/.test(value) && { up: Number(value) };
    case "agent_timeout": {
      if (value === "never") return { agentTimeoutSeconds: 0 };
      const seconds = /^\d+$/.test(value) ? Number(value) : 0;
      return seconds >= 10 && seconds <= 86_400 && { agentTimeoutSeconds: seconds };
    }
    case "apart":
    case "with":
      return /^[^\s,$]+$/.test(value) && { [tag]: added(before[tag]) };
    case "prefer": {
      const { state, bundle, classes } = context;
      const parsed = state.expression(value);
      if (!parsed.ok) return false;
      const holds = evaluateClassExpression(parsed.expression, (name) =>
        state.classes.isSet(name, bundle.namespace, classes),
      );
      return { prefer: added(before.prefer), ...(holds && { preferred: added(before.preferred) }) };
    }
    default:
      return {};
  }
}

/** Undefined unless the text is a period from 15m to 24h. */
export function backupPeriodMs(text: string): number | undefined {
  const [, count, unit] = /^(\d{1,4})([mh])$/.exec(text) ?? [];
  const minutes = Number(count) * (unit === "h" ? 60 : 1);
  return minutes >= 15 && minutes <= 24 * 60 ? minutes * 60_000 : undefined;
}
