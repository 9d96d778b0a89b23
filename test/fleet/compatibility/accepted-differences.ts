/**
 * Every result in which this code may differ from the latest release. Only the correction of a wrong result belongs
 * here, and it also needs a note in CHANGELOG.md. An entry that does not occur fails, so a release empties the table.
 */
import type { Condition } from "./steps.ts";

export interface AcceptedDifference {
  readonly wasWrong: string;
  readonly conditions: readonly Condition[];
  /** For a step's command, its differences as a failure prints them. */
  readonly commands: Readonly<Record<string, readonly (string | RegExp)[]>>;
}

const worksAgain = "exit: 6 -> 0";

export const acceptedDifferences: readonly AcceptedDifference[] = [
  {
    wasWrong: "`delete --disks` destroyed an existing image that the guest had never run with.",
    conditions: ["stopped", "never run"],
    commands: { "delete $g --disks": [/^files lent-\w+\.qcow2: absent -> "7"$/] },
  },
  {
    wasWrong: "Every job of a held guest was refused, even one that the hold does not hinder.",
    conditions: ["held"],
    commands: {
      "pool repair $g": [worksAgain],
      // The snapshot has the guest's memory, which libvirt loads into a new process.
      "snapshot revert $g first": [
        worksAgain,
        'files db.qcow2: "2100" -> "1100"',
        'domains h1/db: "running, id 1" -> "running, id 2"',
      ],
      "snapshot delete $g first": [worksAgain],
      "snapshot create $g second": [worksAgain],
      "snapshot delete $g second": [worksAgain],
      "clone $g $g-copy --down": [worksAgain, 'files db-copy.qcow2: absent -> "1100"'],
      "set $g --disk 6M": [worksAgain, 'files db.qcow2: "2100" -> "110000"'],
      "set $g --pool tank": [worksAgain, 'files tank/berth-db-vda-HEX-moved.qcow2: absent -> "110000"'],
      "set $g --cpus 3": [worksAgain],
    },
  },
  {
    wasWrong: "Commands that change only the policy needed a quorum, which they had not in 0.3.0.",
    conditions: ["no quorum"],
    commands: {
      "set $g --cpus 2 --memory 64M": [worksAgain],
      "attach $g --bridge br0": [worksAgain],
      "detach $g --cdrom": [worksAgain],
      "new late $small --push": [worksAgain],
      "delete idle": [worksAgain],
    },
  },
  {
    wasWrong: "A new guest could take the name of a deleted guest, and start on its kept disks.",
    conditions: ["running"],
    commands: { "new $g $small --pool tank --push --dry-run": ["exit: 0 -> 6"] },
  },
  {
    wasWrong: "A disk that was added beside a pool's volume got a name that `pool delete-volume` refused.",
    conditions: ["running", "pinned"],
    commands: {
      "attach $g --disk 2M": [
        /^files tank\/\w+-vdb\.qcow2: "00" -> absent$/,
        /^files tank\/berth-\w+-vdb-HEX\.qcow2: absent -> "00"$/,
      ],
    },
  },
  {
    wasWrong: "A guest was not built if a site had its own use for the tag `libvirt_firmware`.",
    conditions: ["running"],
    commands: { "converge /run/tag1.cf --embedded --state-dir /run/tag1": ["exit: 1 -> 0"] },
  },
  {
    wasWrong: "A receiver in the site's own network got no messages if the host had a proxy for downloads.",
    conditions: ["running"],
    commands: { "notify --test": ["exit: 1 -> 0"] },
  },
];
