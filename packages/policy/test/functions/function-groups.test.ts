/** The expected results were observed with cf-agent 3.21.0, unless a row notes otherwise. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { functionTable } from "../../src/functions/function-table.ts";
import { errorCodes, evaluate } from "../evaluation-support.ts";
import { evaluated, files } from "./function-host.ts";

function resultOf(type: string, call: string): string | undefined {
  const given = `"cpus[web1]" string => "2"; "cpus[db1]" string => "8"; "flat" data => '{ "web1": "2", "db1": "8" }';
    "deep" data => '{ "web1": { "rack": "a", "n": { "x": 1 } }, "l": [ "m" ] }'; "tagged" string => "x", meta => { "unit=gib", "b" };`;
  return evaluated(`vars: ${given} "x" ${type} => ${call};`).variables.get("default:main.x");
}

describe.each<[string, readonly (readonly [type: string, call: string, expected: string | undefined])[]]>([
  [
    "time",
    [
      ["int", "now()", "1795362005"],
      ["int", "ago(0, 0, 1, 0, 0, 0)", "1795275605"],
      ["int", "accumulated(1, 1, 1, 1, 1, 1)", "34218061"],
      ["int", "on(2020, 1, 1, 1, 1, 1)", String(1580605261 - 3600)],
      ["string", "laterthan(2000, 0, 0, 0, 0, 0)", "any"],
      [
        "string",
        'strftime("gmtime", "%a %d %b %F %T %j %U %V %W %u %I%p %q %%", 1000000000)',
        "Sun 09 Sep 2001-09-09 01:46:40 252 36 36 36 7 01AM %q %",
      ],
      ["string", 'strftime("localtime", "%c %z", 951782400)', "Tue Feb 29 01:00:00 2000 +0100"],
      ["string", 'splayclass("s1", "hourly")', "!any"],
      ["string", 'splayclass("s17", "hourly")', "any"],
    ],
  ],
  [
    "sums",
    [
      ["string", 'eval("1 + 2 * 3 ** 2", "math", "infix")', "19.000000"],
      ["string", 'eval("2**3**2 - 8/2/2")', "62.000000"],
      ["string", 'eval("sqrt(16) + pi + 2k", "math")', "2007.141593"],
      ["string", 'eval("10/0")', "inf"],
      ["string", 'eval("1/128")', "0.007812"],
      ["real", `sum('["web1", "2"]')`, "2.000000"],
      ["real", "mean('[]')", undefined],
      ["real", "variance('[]')", undefined],
      ["string", 'eval("3 > 2")', "1.000000"],
      ["string", 'eval("1 + ")', "1.000000"],
      ["string", 'eval("web1")', ""],
      ["string", 'eval("(1")', ""],
      ["string", 'eval("4 < 3", "class")', "!any"],
      ["real", `variance('["1", "2", "3", "4"]')`, "1.666667"],
      ["real", `mean('["1", "2"]')`, "1.500000"],
    ],
  ],
  [
    "paths",
    [
      ["string", 'basename("/a/b/")', "b"],
      ["string", 'basename("/")', "/"],
      ["string", 'basename("/a/web1.qcow2", ".qcow2")', "web1"],
      ["string", 'basename(".txt", ".txt")', ".txt"],
      ["string", 'dirname("/a/b/")', "/a"],
      ["string", 'dirname("b")', "."],
      ["string", 'dirname("/a")', "/"],
      ["string", 'translatepath("/a/b")', "/a/b"],
    ],
  ],
  [
    "file search",
    [
      ["slist", 'findfiles("/f/images/*.qcow2")', '{"/f/images/base.qcow2","/f/images/web.qcow2"}'],
      ["slist", 'findfiles("/f/**/*.md")', '{"/f/images/deep/notes.md"}'],
      [
        "slist",
        'findfiles("/f/images/{base,web}.qcow2", "/f/images/[b]*", "/f/i?ages")',
        '{"/f/images/base.qcow2","/f/images"}',
      ],
      ["slist", 'findfiles("images/*")', "{}"],
      ["slist", 'lsdir("/f/images", ".*qcow2", "true")', '{"/f/images/base.qcow2","/f/images/web.qcow2"}'],
      ["slist", 'lsdir("/f/none", "", "true")', undefined],
      ["data", 'findfiles_up("/f/images/deep", "table", 2)', '["/f/table"]'],
      ["data", 'search_up("/f/images/deep", "table", 1)', "[]"],
    ],
  ],
  [
    "file status",
    [
      ["string", 'filestat("/f/table", "type")', "regular file"],
      ["string", 'filestat("/f/link", "type")', "symlink"],
      ["string", 'filestat("/f/link", "linktarget")', "/f/table"],
      ["string", 'filestat("/f/link", "linktarget_shallow")', "table"],
      ["string", 'filestat("/f/table", "permstr")', "-rw-r--r--"],
      ["string", 'filestat("/f/table", "permoct")', "644"],
      ["string", 'filestat("/f/table", "modeoct")', "100644"],
      ["string", 'filestat("/f/none", "size")', undefined],
      ["string", 'islink("/f/link")', "any"],
      ["string", `filesexist('["/f/table", "/f/none"]')`, "!any"],
      ["string", 'isnewerthan("/f/hosts", "/f/table")', "any"],
      ["string", 'accessedbefore("/f/hosts", "/f/table")', "!any"],
      ["string", 'changedbefore("/f/hosts", "/f/table")', "!any"],
      ["string", 'makerule("/f/table", "/f/hosts")', "any"],
      ["string", 'makerule("/f/hosts", "/f/table")', "!any"],
      ["string", 'isexecutable("/f/table")', "!any"],
      ["int", 'filesize("/f/numbers")', "7"],
      ["int", 'diskfree("/f")', "4096"],
    ],
  ],
  [
    "rows and fields",
    [
      ["int", 'countlinesmatching("\\w+:\\d.*", "/f/table")', "2"],
      ["data", 'data_readstringarray("/f/table", "#[^\n]*", ":", 10, 1000)', '{"db1":["8"],"web1":["2","a"]}'],
      ["data", 'data_readstringarrayidx("/f/table", "#[^\n]*", ":", 10, 1000)', '[["web1","2","a"],["db1","8"]]'],
      ["ilist", 'readintlist("/f/numbers", "", "\n", 2, 1000)', '{"2","8"}'],
      ["ilist", 'readintlist("/f/hosts", "", "\n", 2, 1000)', undefined],
      ["rlist", 'readreallist("/f/shares", "", "\\s+", 10, 1000)', '{"0.5","1.25"}'],
    ],
  ],
  [
    "data files",
    [
      ["data", 'readcsv("/f/crlf.csv")', '[["a","b"],["c \\"q\\", \\"r\\"","d"],["e"]]'],
      ["data", 'readcsv("/f/excel.csv")', '[["name","size"],["a;b","1,5"],["c","2"]]'],
      ["data", 'readdata("/f/unicode.txt", "CSV")', '[["name","size"],["a","1,5"]]'],
      ["data", 'readcsv("/f/stated.csv")', '[["a,b","c"]]'],
      ["data", 'readcsv("/f/one-column.csv")', '[["name"],["x;y"]]'],
      ["data", 'readcsv("/f/uneven.csv")', '[["a;b"],["x;y;z"]]'],
      ["data", 'data_readstringarrayidx("/f/old-mac.txt", "#[^\\n]*", ":", 9, 99)', '[["web1","2"],["web2","3"]]'],
      ["data", 'readdata("/f/crlf.csv", "auto")', '[["a","b"],["c \\"q\\", \\"r\\"","d"],["e"]]'],
      ["data", 'readenvfile("/f/site.env")', '{"A":"1","B":"x y","C":"q","D":""}'],
      ["data", 'readdata("/f/data.json", "JSON")', '{"a":1}'],
      ["data", 'parseyaml("rack: a7")', '{"rack":"a7"}'],
      ["data", 'readyaml("/f/table")', '{"rack":"a7"}'],
      ["data", 'classfiltercsv("/f/classes.csv", "true", 0, 1)', '[{"n":"1","name":"a"},{"n":"2","name":"b"}]'],
      ["data", 'classfiltercsv("/f/classes.csv", "false", 0)', '[{"0":"b","1":"2"},{"0":"a","1":"1"}]'],
      ["string", `validjson('{"a":1}')`, "any"],
      ["string", 'validdata("rack: a7", "JSON")', "!any"],
      ["data", `parsejson('[1]')`, "[1]"],
    ],
  ],
  [
    "mapping and templates",
    [
      ["slist", 'maparray("$(this.k) has $(this.v)", cpus)', '{"web1 has 2","db1 has 8"}'],
      ["slist", 'maparray("$(this.k)/$(this.k[1])=$(this.v)", deep)', '{"web1/rack=a","l/$(this.k[1])=m"}'],
      ["data", 'mapdata("none", "<$(this.k)>", flat)', '["<web1>","<db1>"]'],
      [
        "data",
        `mapdata("json", '{ "name": "$(this.k)", "cpus": $(this.v) }', flat)`,
        '[{"cpus":2,"name":"web1"},{"cpus":8,"name":"db1"}]',
      ],
      ["data", 'mapdata("canonify", "$(this.k)-$(this.v)", flat)', '["web1_2","db1_8"]'],
      ["string", 'string_mustache("{{web1}} of {{db1}}", flat)', "2 of 8"],
      ["string", 'string_mustache("{{#classes.linux}}L{{/classes.linux}} {{vars.main.cpus[web1]}}")', "L 2"],
    ],
  ],
  [
    "digests",
    [
      ["string", 'hash("berth", "md5")', "42bb2b8167a2d2f40010fb05102b5fe8"],
      [
        "string",
        'string_head(file_hash("/f/numbers", "sha256"), 8)',
        createHash("sha256").update(files["/f/numbers"]).digest("hex").slice(0, 8),
      ],
      [
        "string",
        `hashmatch("/f/numbers", "sha1", "${createHash("sha1").update(files["/f/numbers"]).digest("hex")}")`,
        "any",
      ],
      ["string", 'canonifyuniquely("a b")', "a_b_7dbde93504122a707f849f2c12bdd9de71b41929"],
      ["int", 'hash_to_int(0, 100, "web1")', "21"],
      ["int", 'hash_to_int("-5", 5, "db1")', "3"],
      ["int", "randomint(3, 4)", "3"],
    ],
  ],
  [
    "users, groups and the kernel",
    [
      ["int", 'getuid("web")', "1000"],
      ["int", 'getgid("staff")', "50"],
      ["int", 'getuid("nobody")', undefined],
      ["string", 'userexists("1000")', "any"],
      ["string", 'groupexists("web")', "!any"],
      [
        "data",
        'getuserinfo("web")',
        '{"description":"Web,,,","gid":1001,"home_dir":"/srv","shell":"/bin/sh","uid":1000,"username":"web"}',
      ],
      ["slist", 'getusers("root", "")', '{"web"}'],
      ["string", 'sysctlvalue("kernel.ostype")', "Linux"],
      ["data", "data_sysctlvalues()", '{"kernel.ostype":"Linux"}'],
      ["string", 'processexists("qemu.*web1")', "any"],
      ["data", 'findprocesses("web1")', '[{"line":"/usr/bin/qemu -name web1","pid":7}]'],
    ],
  ],
  [
    "CFEngine's version",
    [
      ["string", 'cf_version_minimum("3.15")', "any"],
      ["string", 'cf_version_maximum("3.15")', "!any"],
      ["string", 'cf_version_at("3.21")', "any"],
      ["string", 'cf_version_after("3.21")', "!any"],
      ["string", 'cf_version_before("3.22.1")', "any"],
      ["string", 'cf_version_between("3.20", "3.22")', "any"],
    ],
  ],
  [
    "introspection",
    [
      ["slist", 'getvariablemetatags("default:main.tagged", "unit")', '{"gib"}'],
      ["slist", 'variablesmatching("default:main\\..*", "b", "c")', '{"default:main.tagged"}'],
      ["slist", 'getclassmetatags("nosuch")', undefined],
      ["int", 'countclassesmatching("linux|windows")', "1"],
      ["slist", 'bundlesmatching("default:.*")', '{"default:main"}'],
      ["string", "nth(getindices(datastate()), 0)", "classes"],
      ["string", 'string_mustache("{{flat.web1}}", bundlestate("main"))', "2"],
    ],
  ],
  [
    "miscellaneous",
    [
      ["slist", 'peers("/f/hosts", "#[^\n]*", 2)', '{"h3"}'],
      ["string", 'peerleader("/f/hosts", "#[^\n]*", 2)', "h3"],
      ["slist", 'peerleaders("/f/hosts", "#[^\n]*", 3)', '{"h1","localhost"}'],
      ["data", 'data_regextract("(?<name>[a-z]+)(\\d)?", "17 web")', '{"0":"web","2":"","name":"web"}'],
      ["data", 'data_regextract("x", "web")', undefined],
      ["string", 'host2ip("db1")', "192.0.2.7"],
      ["string", 'ip2host("192.0.2.7")', "db1"],
      ["string", 'ip2host("192.0.2.8")', undefined],
      ["string", 'regarray(cpus, "8")', "any"],
      ["string", 'string("1.5")', "1.5"],
      ["string", 'execresult("/bin/x", "noshell", "stderr")', "noshell stderr"],
      ["string", 'execresult("x", "noshell")', undefined],
      ["data", 'execresult_as_data("x", "useshell")', '{"exit_code":4,"output":"useshell both"}'],
      ["string", 'returnszero("/bin/true", "noshell")', "any"],
      ["string", 'getenv("NOT_SET", 5)', ""],
      ["string", 'format("%.1f %.1f", "2.25", "2.35")', "2.2 2.4"],
      ["string", 'nth(flat, "db1")', "8"],
      ["string", "nth(flat, 1)", undefined],
      ["string", 'join(",", tagged)', undefined],
      ["string", 'regex_replace("a/b", "/", "\\/-", "")', "a/-b"],
      ["string", 'regex_replace("KVM-01", "kvm", "host", "i")', "host-01"],
      ["string", 'format("%ld %05ld", "5", "6")', "5 00006"],
      ["int", 'string_length("käse")', "5"],
      ["string", `every("a", '[]')`, "!any"],
      ["string", 'isipinsubnet("192.0.2.10-192.0.2.20", "192.0.2.15")', "any"],
      ["slist", `sort('["2k", "1000", "3"]', "int")`, '{"2k","3","1000"}'],
      ["slist", `sort('["b", "1k", "a", "1", "-2"]', "int")`, '{"a","b","-2","1","1k"}'],
      ["slist", `sort('["::1", "10.0.0.1", "x", "9.0.0.1"]', "IP")`, '{"x","9.0.0.1","10.0.0.1","::1"}'],
      ["string", `max('["x", "y"]', "int")`, "y"],
      ["string", `min('["3", "x"]', "int")`, "x"],
      ["real", `sum('["2k", "1.5x", "word", "1e2"]')`, "103.500000"],
      ["string", 'regex_replace("abc", "b*", "-", "g")', "-a--c-"],
      ["string", 'regex_replace("abc", "$", "-", "g")', "abc--"],
      ["string", 'regex_replace("abc", "b", "[$&]", "")', "a[b]c"],
      ["string", 'regex_replace("abab", "a.*b", "x", "U")', "xab"],
      ["string", 'regex_replace("ab", "a b", "$1", "xT")', "$1"],
      ["string", 'escape("a_b c")', "a\\_b\\ c"],
      ["string", 'format("%S %S", "flat", flat)', '{"db1":"8","web1":"2"} {"db1":"8","web1":"2"}'],
      ["string", 'format("%4s|", "é")', "  é|"],
      ["string", `storejson('{"a": {}}')`, '{\n  "a": {\n  }\n}'],
      ["slist", `sort(shuffle('["a", "b", "c"]', "seed"), "lex")`, '{"a","b","c"}'],
      ["data", `mergedata('["a"]', '{"x":1}')`, '{"0":"a","x":1}'],
      ["string", `storejson('{"a":[]}')`, '{\n  "a": []\n}'],
    ],
  ],
])("functions: %s", (_group, rows) => {
  test.each(rows)("a variable of type %s set by %s has the value %j", (type, call, expected) => {
    expect(resultOf(type, call)).toBe(expected);
  });
});

test("functions fill arrays from rows, regular expression groups and module output", () => {
  const { variables, reports } = evaluated(`
    vars:
      "rows" int => readstringarray("by_name", "/f/table", "#[^\n]*", ":", 10, 1000);
      "more" int => readstringarrayidx("row", "/f/table", "#[^\n]*", ":", 10, 1000);
      "text" int => parsestringarray("disk", "root:20$(const.n)data:500", "", ":", 1, 1000);
      "idx" int => parsestringarrayidx("cell", "root:20$(const.n)data:500", "", ":", 10, 1000);
      "whole" int => parseintarray("count", "1:10", "", ":", 10, 100);
      "share" int => parserealarray("share", "1:1.5", "", ":", 10, 100);
      "none" int => readintarray("none", "/f/none", "", ":", 10, 100);
      "real" int => readrealarray("none", "/f/none", "", ":", 10, 100);
      "lines" int => getfields("root:.*", "/etc/passwd", ":", "root");
    classes:
      "found" expression => regextract("([a-z]+)-(\\d+)", "old web-17 there", "part");
      "module" expression => read_module_protocol("/f/module");
      "used" expression => usemodule("none", "");
    reports:
      found.module.from_module.!used::
        "$(rows)$(more)$(text)$(idx)$(whole)$(share)$(none)$(real)$(lines)";
        "$(part[0]) is $(part[1]) number $(part[2])";
        "$(module.size) $(module.names) $(module.map[x]) $(other.z)";`);
  const texts = [
    "by_name[db1][1]",
    "row[0][2]",
    "disk[root][1]",
    "cell[1][0]",
    "count[1][1]",
    "share[1][1]",
    "root[7]",
  ];
  expect(texts.map((name) => variables.get(`default:main.${name}`))).toEqual([
    "8",
    "a",
    "20",
    "data",
    "10",
    "1.5",
    "/bin/bash",
  ]);
  expect(reports).toEqual(["221211001", "web-17 is web number 17", "5 a 1 7", "5 b 1 7"]);
});

test("accepts irange and rrange in the bodies of promises that are left to cf-agent", () => {
  const text = `bundle agent main { files: "/x" delete => tidy, file_select => old; }
    body delete tidy { dirlinks => "delete"; }
    body file_select old { mtime => irange(ago(1, 0, 0, 0, 0, 0), now()); search_size => rrange("0", "1.5"); file_result => "mtime"; }`;
  expect(errorCodes(evaluate(text))).toEqual([]);
});

test("readtcp and selectservers stay unresolved if network access is not allowed", () => {
  const vars = `"t" string => readtcp("db1", 80, "q", 9); "n" int => selectservers('["db1"]', 80, "", "", 9, "up");`;
  expect(evaluate(`bundle agent main { vars: ${vars} reports: "$(t) $(n)"; }`).reports).toEqual(["$(t) $(n)"]);
});

test("every implemented function is called in these tests", () => {
  const directory = fileURLToPath(new URL(".", import.meta.url));
  const tests = readdirSync(directory).filter((name) => /^function.*\.test\.ts$/.test(name));
  const calls = tests.map((name) => readFileSync(`${directory}/${name}`, "utf8")).join("\n");
  const untested = [...functionTable].filter(
    ([name, { absent }]) => absent === undefined && !calls.includes(`${name}(`),
  );
  expect(untested.map(([name]) => name)).toEqual([]);
});
