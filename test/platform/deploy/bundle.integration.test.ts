import { execFile, spawnSync } from "node:child_process";
import {
  appendFileSync,
  cpSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { startCloud } from "../../../packages/agent/test/drivers/cloud/cloud-standin.ts";
import { fleetPolicy } from "../../../packages/agent/test/policy/fleet-policy.ts";
import { suiteDirectory } from "../../support/test-directory.ts";

const checkout = fileURLToPath(new URL("../../..", import.meta.url));
/** A copy of the checkout whose sources the tests may change. It shares the installed npm packages. */
const copy = suiteDirectory();
const cli = join(copy, "packages", "cli");

beforeAll(() => {
  for (const name of ["deploy", "packages", "package.json", "tsconfig.json"]) {
    cpSync(join(checkout, name), join(copy, name), { recursive: true });
  }
  const modules = join(copy, "node_modules");
  mkdirSync(modules);
  for (const name of readdirSync(join(checkout, "node_modules"))) {
    if (name !== "@berth" && name !== "node-libvirt")
      symlinkSync(join(checkout, "node_modules", name), join(modules, name));
  }
  cpSync(join(checkout, "node_modules", "@berth"), join(modules, "@berth"), {
    recursive: true,
    verbatimSymlinks: true,
  });
  symlinkSync("../packages/node-libvirt", join(modules, "node-libvirt"));
  rmSync(join(cli, "dist"), { recursive: true, force: true });
  expect(run(process.execPath, join(cli, "build", "bundle.ts"))).toMatchObject({ status: 0 });
  // Add a marker that shows when the bundle runs instead of the sources.
  appendFileSync(join(cli, "dist", "berth.mjs"), `\nprocess.stderr.write("bundled\\n");\n`);
}, 120_000);

function run(command: string, ...args: string[]): { status: number | null; stdout: string; stderr: string } {
  const { status, stdout, stderr } = spawnSync(command, args, { encoding: "utf8" });
  return { status, stdout, stderr };
}

describe("the bundle", () => {
  const launcher = join(cli, "bin", "berth.js");

  it("runs the demo", () => {
    const { status, stdout, stderr } = run(launcher, "demo", "--one-host");
    expect(status).toBe(0);
    expect(stderr).toMatch(/^bundled\n/);
    expect(stdout).toMatch(/shop-web1 +test +running +create/);
  });

  it("includes the agent and all libraries, including the store's native module", () => {
    const directory = join(cli, "dist");
    const code = readdirSync(directory).map((name) => readFileSync(join(directory, name), "utf8"));
    const imported = code.flatMap((text) => [...text.matchAll(/^(?:import|export) .*from "([^."][^"]*)";$/gm)]);
    const libraries = imported.map(([, name = ""]) => name).filter((name) => !isBuiltin(name));
    expect(libraries).toEqual([]);
    const { status, stderr } = run(launcher, "agent", "--config", join(copy, "no.yaml"));
    expect({ status, stderr }).toMatchObject({ status: 1, stderr: expect.stringMatching(/^bundled\n.*no\.yaml/) });
  });

  it("gives the same result with a cold, warm, corrupt or unwritable compile cache", () => {
    const check = (cache: string) => {
      const env = { ...process.env, NODE_COMPILE_CACHE: cache };
      const args = ["check", "--config", join(copy, "deploy/config.yaml"), join(copy, "deploy/examples/web-shop.cf")];
      const { status, stderr } = spawnSync(launcher, args, { encoding: "utf8", env });
      expect({ status, stderr }).toEqual({ status: 0, stderr: "1 file checked: no findings\n" });
    };
    const cache = join(copy, "cache");
    check(cache);
    const kept = globSync(`${cache}/*/*.v8`);
    const files = () => kept.map((path) => statSync(path).ino);
    const first = files();
    expect(first.length).toBeGreaterThan(3);
    check(cache);
    expect(files()).toEqual(first);
    for (const path of kept) truncateSync(path, 100);
    check(cache);
    expect(kept.filter((path) => statSync(path).size === 100)).toEqual([]);
    check(join(launcher, "no-folder"));
  });

  it("checks a policy that needs lazily loaded modules: YAML, hashing and commands", () => {
    const policy = join(copy, "late.cf");
    const vars = `"d" data => parseyaml("a: b"); "h" string => hash("$(d[a])", "md5"); "s" string => execresult("/bin/echo $(h)", "noshell");`;
    const guest = `"g" environment_host => "any", environment_state => "$(s)";`;
    writeFileSync(policy, `bundle agent main { vars: ${vars} guest_environments: ${guest} }`);
    const { status, stdout } = run("env", "BERTH_ALLOW_EXECRESULT=true", launcher, "check", policy);
    expect({ status, stdout }).toEqual({ status: 1, stdout: expect.stringContaining('not "92eb5ffee6ae2fec') });
  });

  it("converges a cloud guest, and names the SDK package if it is missing", async () => {
    const cloud = await startCloud();
    onTestFinished(() => cloud.close());
    const policy = join(copy, "cloud.cf");
    const resources = { env_baseline: "ami-01234560", env_cpus: "2", env_memory: "1048576" };
    writeFileSync(policy, fleetPolicy([{ name: "web1", type: "ec2", state: "create", resources }]));
    const environment = { BERTH_URIS: `ec2=${cloud.endpoint}`, BERTH_STATE_DIR: join(copy, "state"), NODE_PATH: "" };
    const converge = () =>
      promisify(execFile)(launcher, ["converge", "-K", policy], { env: { ...process.env, ...environment } });
    await converge();
    await converge();
    expect(cloud.account.named("web1")).toHaveLength(1);
    rmSync(join(copy, "node_modules", "@aws-sdk"));
    await expect(converge()).rejects.toThrow(/npm install .* @aws-sdk\/client-ec2/);
  }, 60_000);

  it("is bypassed as soon as a source file has changed", () => {
    const manifest = join(copy, "packages", "agent", "package.json");
    writeFileSync(manifest, readFileSync(manifest, "utf8").replace(/"version": "[^"]*"/, '"version": "9.9.9"'));
    expect(run(launcher, "--version")).toEqual({ status: 0, stdout: "9.9.9\n", stderr: "" });
  });

  it("is not required: the sources run if it was never built", () => {
    rmSync(join(cli, "dist"), { recursive: true });
    expect(run(launcher, "--version")).toEqual({ status: 0, stdout: "9.9.9\n", stderr: "" });
  });
});
