import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { formatPolicy } from "../../src/index.ts";

function formatted(text: string): string {
  const result = formatPolicy(text, "site.cf");
  expect(result.kind).toBe("formatted");
  return result.kind === "formatted" ? result.text : "";
}

const untidy = `# All guests.
bundle agent shop(a,b) {
  vars:
    "web" slist=>{"web1","web2"}; "memory" string => "262144";   # KiB
      linux.!old ::
      # why
      "x" string=>concat( "a" ,b );



  guest_environments:
  "$(web)" environment_type=>"kvm",   # a
      environment_resources =>
        small("1",
          "2"),
      meta => {
        "mode=gossip",
      "on_isolated=run"   # b
      };
  # the end
}
body environment_resources small( c,d ){ debian:: env_cpus=>"$(c)";
any:: env_spec => "<domain>
    <name>a</name>
</domain>"; }
body file control { namespace=>"x"; }`;

const tidy = `# All guests.
bundle agent shop(a, b)
{
vars:
  "web"    slist  => { "web1", "web2" };
  "memory" string => "262144";  # KiB
  linux.!old ::
    # why
    "x" string => concat("a", b);

guest_environments:
  "$(web)" environment_type => "kvm",  # a
    environment_resources =>
      small("1",
        "2"),
    meta => {
      "mode=gossip",
      "on_isolated=run"  # b
    };
  # the end
}

body environment_resources small(c, d)
{
  debian::
    env_cpus => "$(c)";
  any::
    env_spec => "<domain>
    <name>a</name>
</domain>";
}

body file control { namespace => "x"; }
`;

describe("formatPolicy", () => {
  it("indents and aligns, and preserves comments, strings and line breaks within promises", () => {
    expect(formatted(untidy)).toBe(tidy);
  });

  it("is idempotent", () => {
    expect(formatted(tidy)).toBe(tidy);
  });

  it("keeps both branches of an @if, including the inactive one", () => {
    const text = `bundle agent main
{
vars:
@if minimum_version(99.0)
  "a" string => "new";
@else
  "a" string => "old";
@endif
}
`;
    expect(formatted(text.replaceAll('  "a"', '"a"'))).toBe(text);
  });

  it("preserves CRLF line endings", () => {
    expect(formatted(tidy.replaceAll("\n", "\r\n"))).toBe(tidy.replaceAll("\n", "\r\n"));
  });

  it("returns the syntax errors of an invalid policy instead of formatting it", () => {
    const result = formatPolicy("bundle agent x {", "site.cf");
    expect(result).toMatchObject({ kind: "broken", diagnostics: [{ code: "POLICY_MISSING_BRACE" }] });
  });
});

describe("every policy in this repository", () => {
  const root = fileURLToPath(new URL("../../../..", import.meta.url));
  const directories = ["deploy", "test/fixtures", "packages/policy/test"];
  const files = directories.flatMap((directory) =>
    readdirSync(`${root}/${directory}`, { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".cf"))
      .map((name) => `${root}/${directory}/${name}`),
  );

  it("keeps its meaning when formatted, and formats idempotently", () => {
    const kinds = files.map((file) => {
      const first = formatPolicy(readFileSync(file, "utf8"), file);
      if (first.kind === "formatted") expect(formatted(first.text), file).toBe(first.text);
      return first.kind;
    });
    expect(kinds).not.toContain("unsafe");
    expect(kinds.filter((kind) => kind === "formatted").length).toBeGreaterThan(15);
  });
});
