/** The real state record and start check are in `packages/agent/src/storage/records`. */
import type { RecordedReplicas, StartObstacle, StateVersion, StoreReport } from "@berth/claims";
import { chainOf, type Firmware, type GuestData, type Image } from "./guest-data.ts";

export interface StateRecord extends StateVersion {
  readonly guest: string;
  /** The disk path in the persistent definition. */
  readonly definition: string;
  /** Represents the fingerprint of the guest's disk. Agents compare its identity and never read its generation. */
  readonly image: Image;
  /** Represents the fingerprint of the owner's firmware files. */
  readonly firmwareFile: Firmware;
  /** The content of the firmware files. It is not sent to witnesses. */
  readonly firmware: number | undefined;
  readonly replicas?: readonly RecordedReplicas[];
}

export interface StoredRecord {
  readonly kind: "state-record";
  readonly record: StateRecord;
  /** Whether this host's definition is that of the record, or newer. */
  readonly applied: boolean;
}

/** Messages between simulated agents outside the ownership protocol. */
export type Notice =
  | { readonly kind: "state-record"; readonly record: StateRecord }
  | { readonly kind: "state-want"; readonly guest: string; readonly held: StateVersion | undefined }
  | { readonly kind: "stores"; readonly stores: readonly StoreReport[] }
  | { readonly kind: "readiness"; readonly atMs: number; readonly obstacles: readonly StartObstacle[] };

export function isNotice(message: { readonly kind: string }): message is Notice {
  return (
    message.kind === "stores" ||
    message.kind === "state-record" ||
    message.kind === "state-want" ||
    message.kind === "readiness"
  );
}

export function replicasText({ replicas = [] }: StateRecord): string {
  const texts = replicas.map(
    ({ only, stale, isUnverified }) =>
      `, current: ${only ?? (stale === undefined ? "both" : `not ${stale}`)}${isUnverified ? "?" : ""}`,
  );
  return texts.join("");
}

export function storedKey(guest: string): string {
  return `state-record/${guest}`;
}

/** Returns why the host cannot start the guest from `path`, as far as the readiness check can determine. */
export function obstacleOf(
  data: GuestData,
  node: number,
  record: StateRecord | undefined,
  path = record?.definition,
): StartObstacle | undefined {
  const guest = data.name;
  if (data.on(node).lacks > 0) return { guest, why: "its bridge is missing" };
  const why = record && path && missingData(data, node, record, path);
  return why ? { guest, why, ...(record.image.isShared ? {} : { kind: "local-data" }) } : undefined;
}

function missingData(data: GuestData, node: number, record: StateRecord, path: string): string | undefined {
  const { image, host } = record;
  const starting = data.at(node, path);
  if (starting === undefined) return `its disk ${path} is missing; the data is on ${host}`;
  const isInUse = chainOf(starting).some((each) => each.path === image.path);
  if (isInUse && data.at(node, image.path) !== image)
    return `${image.path} is not the disk that it last wrote; the data is on ${host}`;
  const hasFirmware = record.firmware !== undefined || data.on(node).firmware === record.firmwareFile;
  return hasFirmware ? undefined : `its firmware state is only on ${host}`;
}

/** Detects a snapshot that was never recorded. This is checked only at a start, not for readiness. */
export function newerOverlay(data: GuestData, node: number, path: string): string | undefined {
  const overlay = data.at(node, path)?.overlay;
  return overlay && `${overlay.path} is a newer overlay on its disk`;
}
