/** What zeroing and copying a volume need. */
import type { ImageFile } from "../image-files.ts";

/** Follows work that takes as long as a volume is large. */
export interface Progress {
  readonly signal: AbortSignal;
  onProgress(fraction: number): void;
}

export function bytesPerSecondOf({ mibPerSecond }: { readonly mibPerSecond?: number }): number | undefined {
  return mibPerSecond && mibPerSecond * 2 ** 20;
}

/** How qemu-img reaches a volume. */
export interface OpenVolume extends ImageFile, AsyncDisposable {}
