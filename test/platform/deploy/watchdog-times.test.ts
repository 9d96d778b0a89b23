import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { slowDrivers } from "../../../packages/dead-man/src/watchdog/watchdog-reset-time.ts";

const script = readFileSync(new URL("../../../deploy/watchdog.sh", import.meta.url), "utf8");
/** Only this function runs here, because the rest of the script opens devices. */
const table = /^reset_ms\(\) \{$.*?^\}$/ms.exec(script)?.[0] ?? "";
const inScript = [...table.matchAll(/^ +([^*\n]+?)\) echo/gm)].flatMap(([, names = ""]) =>
  names.replaceAll("'", "").split(" | "),
);

it.each([...new Set([...inScript, ...slowDrivers.keys(), "Software Watchdog"])])(
  "the set-up and the dead-man assume the same time until the reset for %s",
  (identity) => {
    const printed = execFileSync("sh", ["-c", `seconds=5\n${table}\nreset_ms "$1"`, "sh", identity], {
      encoding: "utf8",
    });
    expect(Number(printed)).toBe(5 * (slowDrivers.get(identity) ?? 1_000));
  },
);
