/** Reads how many writes of a guest have succeeded and failed. libvirt's own statistics omit the failed ones. */
import { connect } from "node-libvirt";

type Total = `${"" | "failed_"}${"rd" | "wr" | "flush"}_operations`;

interface BlockStats {
  readonly qdev?: string;
  readonly stats: Readonly<Record<Total, number>>;
}

interface BlockInfo {
  readonly qdev?: string;
  readonly "io-status"?: "ok" | "failed" | "nospace";
  readonly inserted?: { readonly ro: boolean };
}

/** An abandoned call would still hold a worker of libvirtd, and the next one would hold another. */
const noDeadline = { deadlineMs: Number.POSITIVE_INFINITY };

/** Uses a dedicated connection, and waits for as long as QEMU is blocked. @throws LibvirtError */
export async function writeCounts(uri: string, name: string) {
  await using connection = await connect(uri);
  const domain = await connection.domains.lookupByName(name);
  const query = (command: string) => connection.monitor.execute(domain, command, undefined, noDeadline);
  const disks = (await query("query-block")) as readonly BlockInfo[];
  const totals = (await query("query-blockstats")) as readonly BlockStats[];
  return totals.flatMap(({ qdev, stats }) => {
    const disk = disks.find((each) => each.qdev === qdev);
    if (qdev === undefined || disk?.inserted?.ro !== false) return [];
    return (["wr", "flush"] as const).map((kind) => ({
      name: `${qdev} ${kind}`,
      done: stats[`${kind}_operations`],
      // A guest whose reads fail may never get as far as a write.
      failed: stats[`failed_${kind}_operations`] + (kind === "wr" ? stats.failed_rd_operations : 0),
      isStopped: kind === "wr" && disk["io-status"] === "failed",
    }));
  });
}
