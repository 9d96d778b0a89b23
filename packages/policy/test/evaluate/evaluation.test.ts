import { describe, expect, test } from "vitest";
import { brief, errorCodes, evaluate, reportsOf } from "../evaluation-support.ts";

describe("iteration", () => {
  const lists = 'vars: "l" slist => { "a", "b" }; "m" slist => { "1", "2" }; "e" slist => { };';

  test("iterates over every list in a promise, with the first varying slowest", () => {
    expect(reportsOf(`${lists} reports: "$(l) $(m)";`)).toEqual(["a 1", "a 2", "b 1", "b 2"]);
  });

  test("iterates once over a list that is referenced twice", () => {
    expect(reportsOf(`${lists} reports: "$(l) \${l}";`)).toEqual(["a a", "b b"]);
  });

  test("skips a promise that references an empty list", () => {
    expect(reportsOf(`${lists} reports: "$(e)"; "and $(e) $(l)";`)).toEqual([]);
  });

  test("leaves the last iteration's value in a variable", () => {
    const vars = 'vars: "v" string => "$(l)-$(m)"; "w" slist => { "x$(l)" };';
    expect(reportsOf(`${lists} ${vars} reports: "$(v)"; "$(w)";`)).toEqual(["b-2", "xb"]);
  });

  test("iterates over the scalar members of a data container", () => {
    const data = `vars: "d" data => '{ "k": ["x", "y"], "z": { "p": "q", "r": ["s"] } }';`;
    expect(reportsOf(`${data} reports: "k $(d[k])"; "z $(d[z])"; "p $(d[z][p])"; "r $(d[z][r])"; "d $(d)";`)).toEqual([
      "k x",
      "k y",
      "z q",
      "p q",
      "r s",
    ]);
  });

  test("expands nested references first, so that arrays and data containers can be iterated by key", () => {
    const vars = `vars: "a[x]" string => "AX"; "a[y]" string => "AY"; "k" slist => getindices("a");
      "d" data => '[{ "name": "g1", "mem": 1 }, { "name": "g2", "mem": 2 }]'; "i" slist => getindices(d);`;
    expect(reportsOf(`${vars} reports: "$(k)=$(a[$(k)])"; "$(d[$(i)][name]) has $(d[$(i)][mem])";`)).toEqual([
      "x=AX",
      "y=AY",
      "g1 has 1",
      "g2 has 2",
    ]);
  });

  test("iterates over lists in quoted guards and in conditions", () => {
    const classes = 'classes: "on_$(l)" expression => "any"; "has_b" expression => "any", if => strcmp("$(l)", "b");';
    const reports =
      'reports: "on_$(l)":: "guard"; any:: "cond $(l)" if => "on_$(l).has_$(l)"; "not $(l)" unless => "has_$(l)";';
    expect(reportsOf(`${lists} ${classes} ${reports}`)).toEqual(["guard", "guard", "cond b", "not a"]);
  });

  test("iterates over lists in the arguments of bodies", () => {
    const text = `bundle agent main { vars: "l" slist => { "1", "2" };
      guest_environments: "g" environment_host => "any", environment_type => "test", environment_resources => r("$(l)"); }
      body environment_resources r(n) { env_cpus => "$(n)"; }`;
    expect(errorCodes(evaluate(text))).toEqual(["GUEST_CONTRADICTION"]);
  });
});

describe("unresolved references", () => {
  test("stay as written: $(x) in strings, and @(x) as a list element", () => {
    const vars = 'vars: "l" slist => { @(nosuch), "$(nosuch)", "z" };';
    expect(reportsOf(`${vars} reports: "t $(nosuch) @(nosuch) $(no.such) $(d[x])"; "$(l)";`)).toEqual([
      "z",
      "t $(nosuch) @(nosuch) $(no.such) $(d[x])",
      "@(nosuch)",
      "$(nosuch)",
    ]);
  });

  test("are resolved in a later pass", () => {
    const vars = 'vars: "a" string => "$(b)"; "b" string => "$(c)"; "c" string => "C"; "$(c)_v" string => "named";';
    expect(reportsOf(`${vars} reports: "$(a)"; "$(C_v)"; "first";`)).toEqual(["C", "named", "first"]);
  });

  test("make `if` skip the promise, and make `unless` run it in the last pass", () => {
    expect(reportsOf('reports: "unless" unless => "$(nosuch)"; "if" if => "$(nosuch)"; "plain";')).toEqual([
      "plain",
      "unless",
    ]);
  });

  test("suppress a report if they are nested references", () => {
    expect(reportsOf('vars: "s" string => "q"; reports: "$(d[$(s)])"; "$($(s))"; "x";')).toEqual(["x"]);
  });

  test("can be built with $(const.dollar), and are expanded on use", () => {
    const vars = 'vars: "d" string => "$(const.dollar)(x)"; "x" string => "X";';
    expect(reportsOf(`${vars} reports: "$(d)"; "$(const.dollar)(nosuch)";`)).toEqual(["X", "$(nosuch)"]);
  });
});

describe("variables", () => {
  test("resolve values that depend on classes before the first report", () => {
    const vars = 'vars: "v" string => ifelse("c", "yes", "no"); classes: "c" expression => "any";';
    expect(reportsOf(`${vars} reports: "$(v)";`)).toEqual(["yes"]);
  });

  test.each([
    ['string => "a b"', "a b"],
    ['int => "12"', "12"],
    ['int => "1k"', "1000"],
    ['int => "2K"', "2048"],
    ['real => "1.5"', "1.500000"],
    ['slist => { "a", @(l), "b" }', '{"a","x","y","b"}'],
    ['slist => { "a", "@(l)" }', '{"a","x","y"}'],
    ['slist => { join(",", l), concat("p", "q") }', '{"x,y","pq"}'],
    ['slist => { @(nosuch), "a" }, policy => "ifdefined"', '{"a"}'],
    ['ilist => { "1", "2" }', '{"1","2"}'],
    ['rlist => { "1.5" }', '{"1.5"}'],
    [`data => '{ "b": 1, "a": [true, null] }'`, '{"a":[true,null],"b":1}'],
    ["data => @(l)", '["x","y"]'],
    ['string => "set", if => "linux"', "set"],
    ['string => "set", if => "windows"', undefined],
    ['string => "set", ifvarclass => not("windows")', "set"],
    ['string => "set", unless => "linux"', undefined],
    ['string => "$(with)", with => concat("p", "q")', "pq"],
  ])("a variable declared with %s has the value %j", (promise, expected) => {
    const text = `bundle agent main { vars: "l" slist => { "x", "y" }; "v" ${promise}; }`;
    expect(evaluate(text).variables.get("default:main.v")).toBe(expected);
  });

  test("sys variables have string, integer, list and data types", () => {
    const promises = `vars: "types" slist => { type("sys.uptime"), type("sys.os_release"), type("sys.interfaces"), type("sys.cf_agent") };
      "all" string => join(",", types);
      reports: "$(all)"; "$(sys.uptime) $(sys.os_release[ID]) $(sys.user_data[home_dir]) $(this.promiser_uid) $(sys.os_name_human)";`;
    expect(reportsOf(promises)).toEqual(["int,data,slist,none", "16 debian /root 0 Debian"]);
  });

  test("warns about @(name) for a non-list, which adds one string or nothing, as in CFEngine", () => {
    const text = `bundle agent main { vars: "d" data => '["a"]'; "s" string => "s"; "l" slist => { @(d), "@(s)", getvalues("d"), "r" }; }`;
    const { variables, diagnostics } = evaluate(text);
    expect(variables.get("default:main.l")).toBe('{"s","a","r"}');
    expect(diagnostics).toMatchObject([
      { severity: "warning", code: "POLICY_NOT_A_LIST", hint: 'getvalues("d")' },
      { severity: "warning", code: "POLICY_NOT_A_LIST", hint: '"$(s)"' },
    ]);
  });

  test("resolves a variable of another bundle before that bundle has run", () => {
    const other =
      'bundle agent other { vars: "v" string => "V"; "l" slist => { "1", "2" }; } bundle common c { vars: "v" string => "CV"; }';
    expect(reportsOf('reports: "$(other.v) $(c.v) $(default:other.v)"; "$(other.l)";', other)).toEqual([
      "V CV V",
      "1",
      "2",
    ]);
  });

  test("sys and this variables describe the host and the current bundle", () => {
    const text =
      '"$(sys.host) $(sys.fqhost) $(sys.uqhost) $(sys.domain) $(sys.arch) $(sys.os) $(sys.ipv4) $(sys.workdir)";';
    const more =
      '"$(sys.ipv4[eth0]) $(sys.cpus) $(sys.flavor)"; "$(sys.interfaces)"; "$(this.bundle) $(this.promise_filename)";';
    expect(reportsOf(`reports: ${text} ${more}`)).toEqual([
      "KVM-01.dc1.Example.com kvm-01.dc1.example.com kvm-01 dc1.example.com x86_64 linux 10.1.2.3 /var/lib/berth",
      "10.1.2.3 2 debian_12",
      "eth0",
      "virbr0",
      "main /policy/p.cf",
    ]);
  });

  test.each([
    ['"a" string => "$(a)x";', "POLICY_VARIABLE_CIRCLE"],
    ['"a" string => "$(b)"; "b" string => "$(a)";', "POLICY_VARIABLE_CIRCLE"],
    ['"a" slist => { @(b) }; "b" slist => { @(a) };', "POLICY_VARIABLE_CIRCLE"],
    ['"a" int => "x";', "POLICY_TYPE_MISMATCH"],
    ['"a" int => "1.5";', "POLICY_TYPE_MISMATCH"],
    ['"a" real => "1.x";', "POLICY_TYPE_MISMATCH"],
    ['"a" ilist => { "1", "b" };', "POLICY_TYPE_MISMATCH"],
    ['"a" string => splitstring("x", ",", 3);', "POLICY_TYPE_MISMATCH"],
    ['"a" string => "x", int => "1";', "POLICY_TWO_TYPES"],
    ['"a.b.c" string => "x";', "POLICY_INVALID_VARIABLE_NAME"],
    ['"this" string => "x";', "POLICY_INVALID_VARIABLE_NAME"],
    ['"a" int => canonify("1");', "POLICY_TYPE_MISMATCH"],
    ['"a" data => canonify("{}");', "POLICY_TYPE_MISMATCH"],
  ])("rejects the variable declaration %s with %s", (promise, code) => {
    expect(errorCodes(evaluate(`bundle agent main { vars: ${promise} }`))).toContain(code);
  });

  test.each([
    ['"a" slist => canonify("x");', "POLICY_TYPE_MISMATCH"],
    ['"b" string => "x"; "a" int => "$(b)";', "POLICY_TYPE_MISMATCH"],
    [`"a" data => "abc";`, "POLICY_INVALID_JSON"],
    ['"a-b" string => "x";', "POLICY_INVALID_VARIABLE_NAME"],
    ['"a" string => ifelse(regcmp("(", "x"), "1", "2");', "POLICY_INVALID_PATTERN"],
  ])("warns about %s, which CFEngine leaves undefined, and continues", (promise, code) => {
    const { diagnostics, reports } = evaluate(`bundle agent main { vars: ${promise} reports: "on" ; }`);
    expect(diagnostics).toContainEqual(expect.objectContaining({ severity: "warning", code }));
    expect(reports).toEqual(["on"]);
  });
});

describe("classes", () => {
  test.each([
    ['expression => "linux"', true],
    ['expression => "linux.!windows|nosuch"', true],
    ['and => { "linux", "any" }', true],
    ['and => { "linux", "$(nosuch)" }', false],
    ['and => { "linux", not("nosuch"), strcmp("a", "a") }', true],
    ['or => { "nosuch", "linux" }', true],
    ["or => { @(l) }", true],
    ['not => "linux"', false],
    ['not => "$(nosuch)"', true],
    ['xor => { "linux", "any" }', false],
    ['xor => { "linux", "any", "debian" }', true],
    ['if => "linux"', true],
    ["", true],
    ['expression => "linux", if => "nosuch"', false],
    ['expression => "$(nosuch)"', false],
  ])("a classes promise with `%s` defines its class: %s", (promise, holds) => {
    const text = `vars: "l" slist => { "nosuch", "debian" }; classes: "c-1" ${promise}; reports: c_1:: "yes";`;
    expect(reportsOf(text)).toEqual(holds ? ["yes"] : []);
  });

  test("dist and select_class each choose one class, deterministically for a host", () => {
    const text =
      'classes: "d" dist => { "1", "2" }; "s" select_class => { "s1", "s2", "s3" }; reports: d_1:: "d1"; d_2:: "d2"; s1:: "s1"; s2:: "s2"; s3:: "s3";';
    expect(reportsOf(text)).toEqual(reportsOf(text));
    expect(reportsOf(text)).toHaveLength(2);
  });

  test("classes of an agent bundle are local, unlike those of a common bundle or with scope namespace", () => {
    const text = `bundle common c { classes: "everywhere" expression => "any"; }
      bundle agent main { methods: "x" usebundle => sub;
        reports: local:: "local"; wide:: "wide"; everywhere:: "everywhere"; }
      bundle agent sub { classes: "local" expression => "any"; "wide" expression => "any", scope => "namespace";
        reports: local:: "inside"; }`;
    const { reports, classes } = evaluate(text);
    expect(reports).toEqual(["inside", "wide", "everywhere"]);
    expect([classes.has("wide"), classes.has("local")]).toEqual([true, false]);
  });

  test("a called bundle sees the caller's classes only with inherit", () => {
    const text =
      'classes: "k" expression => "any"; methods: "a" usebundle => s("no"); "b" usebundle => s("yes"), inherit => "true";';
    expect(reportsOf(text, 'bundle agent s(x) { reports: k:: "$(x)"; }')).toEqual(["yes"]);
  });
});

describe("reports", () => {
  test("are printed once, even if the bundle runs again", () => {
    const text = 'reports: "dup"; "dup"; methods: "a" usebundle => s("1"); "b" usebundle => s("2");';
    expect(reportsOf(text, 'bundle agent s(x) { reports: "static"; "with $(x)"; }')).toEqual([
      "static",
      "with 1",
      "with 2",
      "dup",
    ]);
  });

  test("wait for the promises in their depends_on", () => {
    const text = 'reports: "never" depends_on => { "nosuch" }; "second" depends_on => { "h" }; "first" handle => "h";';
    expect(reportsOf(text)).toEqual(["first", "second"]);
  });
});

describe("invalid conditions and options", () => {
  test.each([
    ['methods: "main" if => "!!a";', "CLASS_EXPRESSION_DOUBLE_NOT", "!!a"],
    ['guest_environments: "x" unless => "p q", environment_host => "a";', "CLASS_EXPRESSION_MISSING_OPERATOR", "q"],
    ['vars: "x" string => "", unless => "p..q";', "CLASS_EXPRESSION_MISSING_NAME", ".q"],
    ['classes: "c" expression => "p-q";', "CLASS_EXPRESSION_BAD_CHARACTER", "-q"],
    ['classes: "c" and => { "linux", "=x" };', "CLASS_EXPRESSION_BAD_CHARACTER", "=x"],
    ['classes: "c" dist => { "1", "b" };', "POLICY_TYPE_MISMATCH", '"b"'],
    ['classes: "c" scope => "bundel";', "POLICY_UNKNOWN_OPTION", '"bundel"'],
    ['vars: "v" string => "x", policy => "y";', "POLICY_UNKNOWN_OPTION", '"y"'],
  ])("rejects %s with %s at %s", (promises, code, wrong) => {
    const text = `bundle agent main { ${promises} }`;
    const errors = brief(evaluate(text).diagnostics).filter((each) => each.startsWith("error"));
    expect(errors).toEqual([`error ${code} 1:${text.indexOf(wrong) + 1}`]);
  });

  test("only warns about a malformed condition that no guest can depend on", () => {
    const { reports, diagnostics } = evaluate('bundle agent main { reports: "r" unless => "p-q"; }');
    expect(reports).toEqual(["r"]);
    expect(new Set(diagnostics.map(({ severity }) => severity))).toEqual(new Set(["warning"]));
  });
});
