import type { GuestId, StartObstacle } from "@berth/claims";
import type { Requirement, Shortfall } from "@berth/drivers/host-fit";
import { maxNoticeLength } from "@berth/p2p/agent-notice";
import type { DataObstacle } from "@berth/records/start/start-check";
import type { StateRecord } from "@berth/records/state-record";

export interface Findings {
  readonly guest: GuestId;
  readonly record: StateRecord | undefined;
  /** The start check's objection to the guest's data, if any. */
  readonly data: DataObstacle | undefined;
  readonly shortfalls: readonly (readonly [Requirement, Shortfall])[];
}

const lineMax = 600;

export function obstacleOf({ guest, record, data, shortfalls }: Findings): StartObstacle | undefined {
  if (data === undefined && shortfalls.length === 0) return undefined;
  const isNamed = (each: Requirement) => data?.why.includes(`${sourceOf(each)} `) === true;
  const others = shortfalls.filter(([requirement]) => !isNamed(requirement)).map(([, { why }]) => why);
  const why = oneLine([...new Set([...(data === undefined ? [] : [data.why]), ...others])]);
  const isUnknown = (data?.isUnknown ?? true) && shortfalls.every(([, each]) => each.isUnknown);
  if (isUnknown) return { guest, why, kind: "unknown" };
  const isCopied = (each: Requirement) =>
    "disk" in each && record?.disks.find(({ target }) => target === each.disk)?.shared !== true;
  const hasLocalData = [...(record?.disks ?? []), ...(record?.firmware ?? [])].some(({ shared }) => !shared);
  const isCopyable =
    (data === undefined || hasLocalData) && shortfalls.every(([each, { lacksPool }]) => isCopied(each) && !lacksPool);
  return isCopyable ? { guest, why, kind: "local-data" } : { guest, why };
}

function sourceOf(requirement: Requirement): string | undefined {
  return requirement.kind === "path"
    ? requirement.path
    : requirement.kind === "volume"
      ? requirement.volume
      : undefined;
}

function oneLine(reasons: readonly string[]): string {
  const texts = reasons.map((reason) => clip(reason.replace(/\s+/g, " "), lineMax / 2));
  let shown = texts.length;
  while (texts.slice(0, shown).join("; ").length > lineMax - 20) shown -= 1;
  return [...texts.slice(0, shown), ...(shown < texts.length ? [`and ${texts.length - shown} more`] : [])].join("; ");
}

function clip(text: string, length: number): string {
  return text.length <= length ? text : `${text.slice(0, Math.max(0, length - 3))}...`;
}

export function fitIntoNotice(obstacles: readonly StartObstacle[]): readonly StartObstacle[] {
  let fitted = obstacles;
  for (let length = lineMax / 2; length > 4 && JSON.stringify(fitted).length > maxNoticeLength - 100; length >>= 1)
    fitted = obstacles.map((each) => ({ ...each, why: clip(each.why, length) }));
  return fitted;
}
