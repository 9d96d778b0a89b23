/** Applies the image check to a file of a command, on the hosts that may open it. */
import type { HostId } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { ImageRequest, RefusedImage, UsableImage } from "@berth/storage";
import type { FleetAccess } from "../fleet-access.ts";
import { askHosts, requireOnHosts } from "./remote-guest.ts";

export interface CheckedImage {
  /** Undefined if no host could read the file. */
  readonly image: UsableImage | undefined;
  readonly warnings: readonly string[];
}

/** @param subject the file's name, with the option or host that the operator knows it by */
export function imageError(subject: string, { problem, remedy }: RefusedImage): AgentError {
  return new AgentError("USAGE", `${subject} ${problem}`, { remedy });
}

/**
 * Refuses a file that is missing, or that is unusable on any host, because a failover would open that host's copy.
 * @param guest its `host` must have the file; for a copy, no other host is asked
 */
export async function checkImage(
  request: ImageRequest,
  guest: { readonly name: string; readonly host?: HostId; readonly fleet: FleetAccess },
): Promise<CheckedImage> {
  const { path, use } = request;
  const only = use === "copy" ? guest.host : undefined;
  const verdicts = await askHosts(guest.fleet, "inspectImage", request, only);
  const images = [...verdicts.values()].filter((verdict) => verdict.is === "usable");
  for (const [host, verdict] of verdicts)
    if (verdict.is === "refused") throw imageError(images.length > 0 ? `on ${host}, ${path}` : path, verdict);
  const warnings = await requireOnHosts({ kind: "file", name: path }, guest);
  const image = images.toSorted((a, b) => b.bytes - a.bytes)[0];
  const doubts = [
    !images.some(({ isVerified }) => isVerified) && `warning: no host could check that ${path} is a complete image.`,
    images.some(({ bytes }) => bytes !== image?.bytes) && `warning: the hosts have different images at ${path}.`,
  ];
  return { image, warnings: [...(only === undefined ? warnings : []), ...doubts.filter((each) => each !== false)] };
}
