/** `berth backup ls` and `copy` on a real chain. Each start of libguestfs takes half a minute without KVM. */
import { expect, test } from "vitest";
import { nasPath } from "../../../support/fleet/fleet-host.ts";
import { BackupSite, directory } from "../site.ts";

test("files come from the chosen backup of a chain, and nothing is overwritten", { timeout: 900_000 }, async () => {
  const backups = await BackupSite.start({ files: { disks: ["raw"] } });
  await using site = backups.site;
  await site.setUpBackups();
  await backups.berth("stop files --yes");
  for (const text of ["first", "second"]) {
    await site.sh(`mkdir -p /run/tree/anna; echo ${text} > /run/tree/anna/budget.ods
      /sbin/mkfs.ext4 -Fq -O ^has_journal -d /run/tree files-0.raw`);
    await backups.berth("backup create files");
  }
  const [first, second] = await backups.list("files");
  expect(second?.kind).toBe("incremental");
  const digests = () => site.sh(`find ${directory}/*/*-*-* -type f ! -name check.json | sort | xargs sha256sum`);
  const before = await digests();
  await site.sh("mkdir out");

  expect(await backups.berth("backup ls files /anna")).toMatch(/budget\.ods +file +7B/);
  expect(await backups.berth(`backup copy files /anna ${nasPath}/out`)).toContain(`from the backup ${second?.name}`);
  const copy = `backup copy files /anna/budget.ods ${nasPath}/out --backup ${first?.name}`;
  await backups.berth(copy);
  expect(await backups.refusal(copy)).toContain("budget.ods exists");
  expect(await backups.refusal("backup ls files anna")).toContain("not an absolute path");
  expect(await site.sh("ls -A out; cat out/budget.ods out/anna/budget.ods")).toBe("anna\nbudget.ods\nfirst\nsecond\n");
  expect(await digests()).toBe(before);
});
