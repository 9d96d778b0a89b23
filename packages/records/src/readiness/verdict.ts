import type { GuestId, StartObstacle } from "@berth/claims";
import type { DataObstacle } from "../start/data-forecast.ts";
import type { StateRecord } from "../state-record.ts";

/** Something that a guest's definition requires and this host lacks. */
export interface Shortfall {
  readonly why: string;
  /** The missing path or volume. */
  readonly source?: string | undefined;
  /** The target of the writable disk that the requirement belongs to. */
  readonly disk?: string | undefined;
  /** The check got no response, so the host may still meet the requirement. */
  readonly isUnknown?: true;
  /** The volume's pool is missing, so a live migration could not copy it here either. */
  readonly lacksPool?: true;
}

export interface Findings {
  readonly guest: GuestId;
  readonly record: StateRecord | undefined;
  /** The start check's objection to the guest's data, if any. */
  readonly data: DataObstacle | undefined;
  readonly shortfalls: readonly Shortfall[];
}

const lineMax = 600;

export function obstacleOf({ guest, record, data, shortfalls }: Findings): StartObstacle | undefined {
  if (data === undefined && shortfalls.length === 0) return undefined;
  const isNamed = ({ source }: Shortfall) => source !== undefined && source === data?.source;
  const others = shortfalls.filter((each) => !isNamed(each)).map(({ why }) => why);
  const why = oneLine([...new Set([...(data === undefined ? [] : [data.why]), ...others])]);
  const isUnknown = (data?.isUnknown ?? true) && shortfalls.every((each) => each.isUnknown);
  if (isUnknown) return { guest, why, kind: "unknown" };
  const isCopied = (each: Shortfall) =>
    each.disk !== undefined && record?.disks.find(({ target }) => target === each.disk)?.shared !== true;
  const hasLocalData = [...(record?.disks ?? []), ...(record?.firmware ?? [])].some(({ shared }) => !shared);
  const isCopyable =
    (data === undefined || (hasLocalData && !data.isShare)) &&
    shortfalls.every((each) => isCopied(each) && !each.lacksPool);
  if (isCopyable) return { guest, why, kind: "local-data" };
  const lacksLocalData =
    (data !== undefined && !data.isUnknown && !data.isShare && hasLocalData) ||
    (hasLocalData && shortfalls.some((each) => isCopied(each) && !each.isUnknown));
  return lacksLocalData ? { guest, why, lacksLocalData } : { guest, why };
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

export function fitIntoNotice(obstacles: readonly StartObstacle[], maxNoticeLength: number): readonly StartObstacle[] {
  let fitted = obstacles;
  for (let length = lineMax / 2; length > 4 && JSON.stringify(fitted).length > maxNoticeLength - 100; length >>= 1)
    fitted = obstacles.map((each) => ({ ...each, why: clip(each.why, length) }));
  return fitted;
}
