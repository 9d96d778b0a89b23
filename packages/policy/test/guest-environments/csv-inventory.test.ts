import { expect, test } from "vitest";
import { evaluate } from "../evaluation-support.ts";

const policy = `bundle agent main { vars: "rows" data => readcsv("/guests.csv"); "i" slist => getindices("rows");
  guest_environments: "$(rows[$(i)][0])" environment_host => "$(rows[$(i)][1])", environment_type => "test", environment_state => "running"; }`;
const read = (text: string) => evaluate(policy, { "/guests.csv": text });

test.each(["\n\n", "\r\n\r\n\r\n", "\n \t\n", "\r\n,\r\n,"])("trailing %j adds no CSV row", (trailer) => {
  const { promises, diagnostics } = read(`web1,any\nweb2,any${trailer}`);
  expect(promises.map(({ name }) => name)).toEqual(["web1", "web2"]);
  expect(diagnostics.filter(({ severity }) => severity === "error")).toEqual([]);
});

test("reports the line number of a blank line between CSV rows", () => {
  const { diagnostics } = read('web1,any,"two\nlines"\n\nweb2,any\n');
  expect(diagnostics.map(({ message }) => message)).toContainEqual(expect.stringContaining("line 3 of /guests.csv"));
});
