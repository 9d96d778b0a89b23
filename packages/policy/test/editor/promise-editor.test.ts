import { expect, it } from "vitest";
import { PromiseEditor, parsePolicy } from "../../src/index.ts";

const policy = `# Grüße
bundle agent main { guest_environments:
  "web" environment_resources => web, meta => { "a=}" };
  "db" environment_resources => db; # the database
}
body environment_resources web { env_cpus => '1'; # few
}
body environment_resources db { env_cpus => "1"; }
`;

function edited(text: string, change: (editor: PromiseEditor) => void): string | undefined {
  const editor = new PromiseEditor(new Map([["site.cf", text]]), {
    name: "web",
    position: { file: "site.cf", line: 3, column: 3 },
  });
  change(editor);
  const result = editor.files.get("site.cf");
  expect(parsePolicy(result ?? "", "site.cf").diagnostics.filter(({ severity }) => severity === "error")).toEqual([]);
  return result;
}

const resize = (editor: PromiseEditor) => editor.setResource("env_cpus", "4");

it.each(["\n", "\r\n"])("changes one value and no other character, with the line ending %j", (end) => {
  const text = policy.replaceAll("\n", end);
  expect(edited(text, resize)).toBe(text.replace("'1'", '"4"'));
});

it("adds attributes, and quotes what would be a variable", () => {
  const text = edited(policy, (editor) => {
    editor.setAttribute("meta", ['say "$(x)"']);
    editor.setAttribute("environment_state", "delete");
    editor.setResource("env_memory", "1024");
  });
  const words = text?.replaceAll(/\s+/g, " ");
  expect(words).toContain('meta => { "say \\"$(const.dollar)(x)\\"" }, environment_state => "delete";');
  expect(words).toContain('web { env_memory => "1024"; env_cpus');
});

it("removes a promise with its own body, but keeps a shared one", () => {
  expect(edited(policy, (editor) => editor.remove())).not.toContain("web");
  expect(edited(policy.replace("=> db", "=> web"), (editor) => editor.remove())).toContain(
    "body environment_resources web",
  );
});

it.each([
  ['"web"', '"$(names)"', 3, "several guests"],
  ['"db"', '"web"', 4, "more than once"],
  ["=> db", "=> default:web", 6, "other promises"],
  ["=> db", "=> $(size)", 6, "other promises"],
  ["db {", "db { inherit_from => web;", 6, "other promises"],
  ["=> web", '=> web("1")', 3, "parameters"],
  ["'1'", "'$(cpus)'", 6, "computed"],
  ["'1'", "ifelse('big', '8', '1')", 6, "computed"],
  ["web {", "web { big::", 6, "classes"],
  ["env_cpus => '1'", "inherit_from => db", 6, "inherited"],
])("names the line if %s is %s", (before, after, line, words) => {
  expect(() => edited(policy.replace(before, after), resize)).toThrow(
    expect.objectContaining({ message: expect.stringContaining(words), position: expect.objectContaining({ line }) }),
  );
});

it.each(['"web"', "'web'"])("renames the promiser %s and nothing else", (promiser) => {
  const text = edited(policy.replace('"web"', promiser), (editor) => editor.setName("shop"));
  expect(text).toBe(policy.replace('"web"', '"shop"'));
});
