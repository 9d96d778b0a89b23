import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { statSync, truncateSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { imageBytes } from "../../src/guests/image-checks.ts";

it.each([[[]], [["-c"]]])("accepts a whole qcow2 image and refuses half of it (%j)", async (options) => {
  const raw = `${testDirectory()}/disk`;
  const image = `${raw}.qcow2`;
  writeFileSync(raw, randomBytes(2 ** 21).toString("hex"));
  execFileSync("qemu-img", ["convert", ...options, "-O", "qcow2", raw, image]);
  expect(await imageBytes(image)).toBe(2 ** 22);
  truncateSync(image, statSync(image).size >> 1);
  await expect(imageBytes(image)).rejects.toThrow("incomplete or damaged");
});
