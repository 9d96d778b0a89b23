import { setTimeout as delay } from "node:timers/promises";
import { runTool } from "../run-tool.ts";
import type { Progress } from "./transfer.ts";

const timeoutMs = 86_400_000;
const mebibyte = 2 ** 20;
/** A piece should take about this long, so that the progress moves and the rate is even. */
const pieceMs = 1_000;

/** Fills a range of a block device with zeros. blkdiscard buffers its own progress, so it gets one piece at a time. */
export async function erase(
  device: string,
  [from, to]: readonly [number, number],
  progress?: Progress,
  bytesPerSecond = Number.POSITIVE_INFINITY,
): Promise<void> {
  const options = { timeoutMs, ...(progress && { signal: progress.signal }) };
  for (let [offset, pieceBytes] = [from, 64 * mebibyte]; offset < to; ) {
    const [length, beganMs] = [Math.min(pieceBytes, bytesPerSecond, to - offset), performance.now()];
    // Small steps let the program be ended.
    const range = ["--step=64M", `--offset=${offset}`, `--length=${length}`];
    await runTool(["blkdiscard", "--force", "--zeroout", ...range, device], options).finally(() =>
      progress?.signal.throwIfAborted(),
    );
    offset += length;
    progress?.onProgress((offset - from) / (to - from));
    const tookMs = performance.now() - beganMs;
    pieceBytes = tookMs < pieceMs ? 2 * length : Math.max(mebibyte, Math.ceil(length / 2 / mebibyte) * mebibyte);
    await delay(Math.max(0, (1000 * length) / bytesPerSecond - tookMs));
  }
  await runTool(["sync", device], options);
}
