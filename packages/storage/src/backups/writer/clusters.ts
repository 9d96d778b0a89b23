/** The units in which a backup reads, compares and stores a disk. */

export const clusterBytes = 65_536;
/** One L2 table maps this many clusters. A copy holds the state of only one such window, whatever the disk's size. */
export const windowClusters = clusterBytes / 8;
export const windowBytes = windowClusters * clusterBytes;
/** A cluster's digest is the beginning of its SHA-256. That of a cluster of zeros is all zeros. */
export const digestBytes = 16;
/** Each thread has its own connection to the export. */
export const threadsMax = 8;

export function clustersIn(bytes: number): number {
  return Math.ceil(bytes / clusterBytes);
}
