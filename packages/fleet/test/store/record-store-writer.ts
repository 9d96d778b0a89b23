/**
 * The process that the store's crash tests kill. It writes batches in a loop and prints each number once acknowledged.
 * Batch n atomically sets `web0` to `web4` to epoch n, and every tenth batch deletes an extra guest.
 */
import { writeSync } from "node:fs";
import { flushCompileCache } from "node:module";
import { argv } from "node:process";
import { openRecordStore } from "../../src/store/open-record-store.ts";

// The process is killed before it could write the cache on exit. With the cache, the next one starts four times faster.
flushCompileCache();
const store = await openRecordStore(argv[2] ?? "");
let epoch = store
  .load()
  .reduce((max, r) => (r.kind === "owned" && r.value !== null ? Math.max(max, r.value.epoch) : max), 0);
for (;;) {
  epoch += 1;
  const value = { inc: 1, epoch, runId: "x".repeat(epoch % 700), by: "quorum" } as const;
  const batch = [0, 1, 2, 3, 4].map((n) => ({ kind: "owned", guest: `web${n}`, value }) as const);
  const extra = { kind: "owned", guest: `extra${epoch % 10}`, value: epoch % 10 === 0 ? null : value } as const;
  await store.put([...batch, extra]);
  writeSync(1, `${epoch}\n`);
}
