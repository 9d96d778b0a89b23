import { testBackedUpCommands } from "../../support/backed-up-commands.ts";
import { backupTool } from "../../support/backup-tool.ts";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { diskSite, soon } from "./site.ts";

const script = backupTool;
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
