import { describe, expect, it } from "vitest";
import { commandTable } from "../src/command-table.ts";
import { run } from "./support/terminal-double.ts";

describe("the command line", () => {
  it("prints the command list and exits with 64 if no command is given", async () => {
    const { exitCode, stdout, stderr } = await run([]);
    expect({ exitCode, stdout }).toEqual({ exitCode: 64, stdout: "" });
    for (const { name, summary } of commandTable) expect(stderr).toMatch(new RegExp(`${name}[ |].*${summary}`));
  });

  it.each([["--help"], ["-h"], ["help"]])(
    "prints the help for %s on stdout, with examples and exit codes",
    async (word) => {
      const { exitCode, stdout, stderr } = await run([word]);
      expect({ exitCode, stderr }).toEqual({ exitCode: 0, stderr: "" });
      expect(stdout).toContain("berth converge -n -f site.cf");
      expect(stdout).toContain("64 invalid command line");
    },
  );

  it("begins the help with everyday commands and the creation of a fleet", async () => {
    const [everyday, creation] = (await run(["--help"])).stdout.split("\n\n");
    expect(everyday).toMatch(/^Everyday use:\n {2}berth status /);
    expect(creation).toMatch(/fleet init.*fleet join.*witness.*pool add.*import/s);
  });

  it("lists each command under the heading of its group", async () => {
    const sections = (await run(["--help"])).stdout.split("\n\n");
    for (const { name, group } of commandTable)
      expect(sections.find((text) => text.startsWith(group))).toMatch(new RegExp(`^  ${name}[ |]`, "m"));
    expect(sections.filter((text) => text.startsWith("Commands:"))).toEqual([]);
  });

  it("prints its version", async () => {
    expect(await run(["--version"])).toEqual({ exitCode: 0, stdout: "0.6.0\n", stderr: "" });
  });

  it.each(commandTable.map(({ name }) => name))("prints the help of %s", async (name) => {
    const { exitCode, stdout } = await run([name, "--help"]);
    expect(exitCode).toBe(0);
    expect(stdout).toContain(`Usage: berth ${name}`);
    expect(stdout.split("\n").filter((line) => line.length > 120)).toEqual([]);
  });

  it.each<[string[], string]>([
    [["chekc", "x.cf"], "berth: unknown command 'chekc'\n  Did you mean check?\n  See `berth --help`.\n"],
    [
      ["converge", "--dryrun"],
      "berth converge: unknown option '--dryrun'\n  Did you mean --dry-run?\n  See `berth converge --help`.\n",
    ],
    [
      ["classes", "-o", "jsno"],
      'berth classes: --output is one of table, wide, json, yaml, name, not "jsno"\n' +
        "  Did you mean json?\n  See `berth classes --help`.\n",
    ],
    [
      ["get", "guets"],
      'berth get: <kind> is one of guests, hosts, networks, claims, promises, holds, moves, jobs, pools, former-guests, not "guets"\n' +
        "  Did you mean guests?\n  See `berth get --help`.\n",
    ],
    [["fleet", "remove"], "berth fleet remove: missing required argument 'host'\n  See `berth fleet remove --help`.\n"],
    [
      ["fleet", "join"],
      "berth fleet join: a token is needed: in BERTH_TOKEN, on stdin with `-`, or as the argument\n" +
        "  Create one with `berth token create` on the host with the fleet key.\n  See `berth fleet join --help`.\n",
    ],
    [
      ["token", "create", "--ttl", "0s"],
      "berth token create: --ttl: a token that is valid for 0s cannot be used\n  See `berth token create --help`.\n",
    ],
    [["check"], "berth check: missing required argument 'file'\n  See `berth check --help`.\n"],
    [
      ["converge", "-D", "a-b", "x.cf"],
      "berth converge: option '-D, --define <class>' argument 'a-b' is invalid. \"a-b\" is not a class name: " +
        "letters, digits and _ only.\n  See `berth converge --help`.\n",
    ],
    [
      ["classes", "--uri", "qemu:///system"],
      'berth classes: --uri: "qemu:///system" is not type=URI with type one of xen, kvm, esx, vbox, test, zone, ec2, eucalyptus\n' +
        "  See `berth classes --help`.\n",
    ],
    [
      ["--color=blue", "classes"],
      'berth classes: --color is one of auto, always, never, not "blue"\n  See `berth classes --help`.\n',
    ],
  ])("rejects %j with exit code 64 and a hint", async (argv, stderr) => {
    expect(await run(argv)).toEqual({ exitCode: 64, stdout: "", stderr });
  });

  it.each(["fleet", "token", "keys", "sim"])("lists the subcommands of %s if none is given", async (name) => {
    const { exitCode, stdout, stderr } = await run([name]);
    expect({ exitCode, stdout }).toEqual({ exitCode: 64, stdout: "" });
    expect(stderr).toMatch(new RegExp(`^Usage: berth ${name} [\\s\\S]*Commands:`));
  });

  it("reports a configuration error with exit code 1, not as a usage error", async () => {
    const { exitCode, stderr } = await run(["converge", "--config", "/nonexistent/berth.yaml", "x.cf"]);
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(/^berth converge: \/nonexistent\/berth\.yaml: .* \(CONFIG_INVALID\)\n/);
  });
});
