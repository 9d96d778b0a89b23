import { fileURLToPath } from "node:url";
import { testBackedUpCommands } from "../../support/backed-up-commands.ts";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { diskSite, soon } from "./site.ts";

const script = fileURLToPath(new URL("../../../deploy/examples/backup/backup-guests", import.meta.url));
// The recipe must pass over a guest that has no disk.
const { sh, run, runs } = diskSite(
  1,
  [{ name: "diskless" }],
  `mkdir -p /run/backup /etc/berth/conf.d; echo 'volume_dir: ${nasPath}' > /etc/berth/conf.d/volumes.yaml`,
);

testBackedUpCommands({
  sh,
  berth: run,
  runs,
  recipe: `${script} /run/backup`,
  backupDirectory: "/run/backup",
  volumeDirectory: nasPath,
  patience: soon,
});
