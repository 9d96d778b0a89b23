import { expect, test } from "vitest";
import { StoreHistory } from "../src/base/store-report.ts";

test.each([
  ["responds", 1_000, 30_000],
  ["responds", 30_000, 0],
  ["hangs", 30_000, 30_000],
] as const)(
  "a store that %s at two probes, with ticks every %i ms between them, has done so for %i ms",
  (is, everyMs, forMs) => {
    const history = new StoreHistory();
    for (let nowMs = 0; nowMs <= 30_000; nowMs += everyMs) {
      history.tick(nowMs);
      if (nowMs % 30_000 === 0) history.add({ is }, nowMs);
    }
    expect(history.report("nfs", 30_000)?.forMs).toBe(forMs);
    history.add({ is }, 31_000);
    expect(history.report("nfs", 31_000)?.forMs).toBe(forMs + 1_000);
  },
);
