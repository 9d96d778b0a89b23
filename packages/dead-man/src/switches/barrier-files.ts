/** Writes and removes barriers on guests' storage. That may hang, so a child process does it. */
import { type SwitchBarrier, switchBarrierSuffix } from "@berth/claims";

/** A spawn blocks its thread until the program is loaded, which a hung disk can prevent, so a worker makes it. */
const spawner = `
const { workerData } = process.getBuiltinModule("node:worker_threads");
process.getBuiltinModule("node:child_process").execFile("sh", workerData, (error, _, stderr) => {
  if (error) throw Object.assign(error, { message: stderr.trim() || error.message });
});
`;

/** Under NFS `root_squash`, only the image's owner can write beside it. An empty content removes the file. */
const script = `
change='if [ -z "$2" ]; then rm -f -- "$1"; else umask 022; printf "%s\\n" "$2" > "$1.new"; sync "$1.new"; mv -f "$1.new" "$1"; fi
  sync "$(dirname "$1")"'
sh -ec "$change" sh "$2" "$3" ||
  setpriv $(stat -L -c '--reuid=%u --regid=%g' "$1") --clear-groups sh -ec "$change" sh "$2" "$3"
`;

export function changeBarrier(image: string, barrier: SwitchBarrier | undefined): Promise<void> {
  const content = barrier === undefined ? "" : JSON.stringify(barrier);
  const workerData = ["-c", script, "berth-barrier", image, image + switchBarrierSuffix, content];
  return new Promise((resolve, reject) => {
    const { Worker } = process.getBuiltinModule("node:worker_threads");
    new Worker(spawner, { eval: true, workerData, execArgv: [] }).on("error", reject).on("exit", () => resolve());
  });
}
