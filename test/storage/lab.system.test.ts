import { expect, it } from "vitest";
import { createDrbdPair, drbdPort, startDrbd } from "./lab/drbd.ts";
import { createVolumeGroup, enableLvm, loginIscsi, startIscsiTarget } from "./lab/iscsi.ts";
import { Lab } from "./lab/lab.ts";
import { mountNfs, startNfsServer } from "./lab/nfs.ts";

it("the storage lab's machines share storage, can have a single port cut, and keep their disks across a power cut", {
  timeout: 400_000,
}, async () => {
  await using lab = await Lab.start();
  const [nas, h1, h2] = await Promise.all([lab.boot("nas", { disksMiB: [64, 32] }), lab.boot("h1"), lab.boot("h2")]);
  await Promise.all([startNfsServer(nas), startIscsiTarget(nas), enableLvm(h1), enableLvm(h2)]);
  const [luns] = await Promise.all([loginIscsi(h1, nas), loginIscsi(h2, nas)]);
  expect(await h1.run(`blockdev --getsize64 ${luns.join(" ")}`)).toBe(`${64 << 20}\n${32 << 20}`);
  const [volume] = await createVolumeGroup(h1, "vg", luns, ["db"]);
  await h2.run(`lvchange -ay vg/db; test -b ${volume}`);

  const [v3, v4] = await Promise.all([mountNfs(h1, nas, 3), mountNfs(h2, nas, 4)]);
  await h1.run(`echo shared >${v3}/file`);
  expect(await h2.run(`cat ${v4}/file`)).toBe("shared");

  const device = await createDrbdPair([h1, h2], { settings: "net { protocol C; ping-int 1; }" });
  await h1.run(`drbdadm primary r0; echo replicated | dd of=${device} conv=fsync`);
  await lab.cut("h1", "h2", drbdPort());
  await h2.run(`while [ $(drbdadm cstate r0) = Connected ]; do sleep 0.5; done; busybox ping -c 1 h1`);

  await h2.powerCut();
  await h2.boot();
  await startDrbd(h2);
  expect(await h2.run(`drbdadm primary --force r0; head -n 1 ${device}`)).toBe("replicated");
  expect(await h2.attempt("echo no >&2; exit 3")).toEqual({ status: 3, stdout: "", stderr: "no\n" });
});
