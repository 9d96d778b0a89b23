import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type EnvironmentInterface, type GuestAttribute, guestAttributes } from "@berth/model";
import { expect, test } from "vitest";
import { statedFields } from "../../src/guest-environments/stated-fields.ts";

const page = fileURLToPath(new URL("../../../../docs/policy.md", import.meta.url));

function tableOf(place: GuestAttribute["place"]): string {
  const title = place === "promise" ? "attribute of the promise" : `in \`body ${place}\``;
  const rows = guestAttributes
    .filter((row) => row.place === place)
    .map(({ name, type, range, options, doc, default: otherwise }) => {
      const value = options?.map((word) => `\`${word}\``).join(", ") ?? range?.join(" to ") ?? type;
      return `| \`${name}\` | ${value} | ${doc} | ${otherwise} |\n`;
    });
  return `| ${title} | value | meaning | otherwise |\n|---|---|---|---|\n${rows.join("")}`;
}

test("the manual's guest attribute tables match the attribute table in the code", async () => {
  const tables = [...new Set(guestAttributes.map(({ place }) => place))].map(tableOf).join("\n");
  const written = /(?<=<!-- attributes: [^\n]* -->\n).*(?=<!-- end of attributes -->)/s;
  const text = readFileSync(page, "utf8");
  expect(text).toMatch(written);
  await expect(text.replace(written, () => tables)).toMatchFileSnapshot(page);
});

test("statedFields omits unset fields, and requires every field to be read", () => {
  const read = { addresses: [], name: undefined, network: "lan" };
  expect(statedFields<EnvironmentInterface>(read)).toStrictEqual({ addresses: [], network: "lan" });
  // @ts-expect-error: env_name has a row in the table
  statedFields<EnvironmentInterface>({ addresses: [], network: "lan" });
});
