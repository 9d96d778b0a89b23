/**
 * What Berth knows about a snapshot is the last line of its description. libvirt stores that, and state
 * records of every release since 0.3.0 carry it to the guest's next host.
 */

/** Stored, so its field names are fixed. */
export interface SnapshotNotes {
  /** The snapshot's deletion has begun, which writes later data into its images. */
  readonly isMerging?: true;
  /** The snapshot's memory has no running guest agent, although the guest has a channel for one. */
  readonly lacksAgent?: true;
  /** When each of the snapshot's images was last written, by its path. */
  readonly modifiedMs?: Readonly<Record<string, number>>;
}

/** The number is the format's version. */
const opening = "berth-snapshot 1 ";

export function notesIn(description: string): SnapshotNotes | undefined {
  const line = description.split("\n").findLast((each) => each.startsWith(opening));
  try {
    return line === undefined ? undefined : { ...JSON.parse(line.slice(opening.length)) };
  } catch {
    return undefined;
  }
}

export function withNotes(description: string, notes: SnapshotNotes | undefined): string {
  const others = description.split("\n").filter((line) => !line.startsWith(opening));
  return [...others, ...(notes ? [opening + JSON.stringify(notes)] : [])].join("\n").trim();
}
