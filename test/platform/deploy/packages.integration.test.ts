/** Tests the npm package outside a checkout, the two libraries, and the Debian package. */
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeAll, describe, expect, it } from "vitest";
import { checkLinks } from "../../repo/tidy/links.ts";
import { suiteDirectory } from "../../support/test-directory.ts";

const checkout = fileURLToPath(new URL("../../..", import.meta.url));
const directory = suiteDirectory();

/** Packs `source`, installs it offline into an empty project, and returns the project's directory. */
function installed(source: string): string {
  const name = execFileSync("npm", ["pack", "--silent", "--pack-destination", directory, source], {
    cwd: checkout,
    encoding: "utf8",
  });
  const project = mkdtempSync(join(directory, "project-"));
  writeFileSync(join(project, "package.json"), "{}");
  const tarball = join(directory, name.trim().split("\n").at(-1) ?? "");
  execFileSync("npm", ["install", "--silent", "--offline", "--omit=optional", tarball], { cwd: project });
  return project;
}

/** Checks the links and pictures of every page below `root` against the files that are there. */
function deadLinks(root: string): string[] {
  const paths = globSync("**", { cwd: root });
  const pages = paths
    .filter((path) => path.endsWith(".md"))
    .map((path) => ({ path, text: readFileSync(join(root, path), "utf8") }));
  expect(pages).not.toEqual([]);
  return checkLinks(pages, paths).map(({ at, problem }) => `${at} ${problem}`);
}

function expectCompleteManual(root: string): void {
  const manual = globSync(["README.md", "docs/**/*.*"], { cwd: checkout });
  expect(manual.filter((path) => !existsSync(join(root, path)))).toEqual([]);
  expect(deadLinks(root)).toEqual([]);
}

describe("the npm package", () => {
  let project: string;
  beforeAll(() => {
    project = installed(".");
  });

  it("has the whole manual, and every file that it links to", () => {
    expectCompleteManual(join(project, "node_modules/berth"));
  });

  it("provides a working `berth` command without a checkout or any other package", () => {
    expect(readdirSync(join(project, "node_modules")).filter((name) => !name.startsWith("."))).toEqual(["berth"]);
    const berth = (...args: readonly string[]) => {
      const environment = { HOME: directory, PATH: `${dirname(process.execPath)}:/usr/bin:/bin` };
      return spawnSync(join(project, "node_modules/.bin/berth"), args, {
        cwd: project,
        encoding: "utf8",
        env: environment,
      });
    };
    expect(berth("--version").stdout).toMatch(/^\d+\.\d+\.\d+\+[0-9a-f]{10}(\.dirty)?\n$/);
    const policy = join(project, "node_modules/berth/deploy/examples/web-shop.cf");
    expect(berth("check", policy)).toMatchObject({ status: 0 });
    expect(berth("demo", "--one-host")).toMatchObject({ status: 0, stdout: expect.stringMatching(/running/) });
    expect(berth("dead-man", "--help")).toMatchObject({ status: 0 });
  });
});

describe("the libraries", () => {
  const runScript = (project: string, script: string) => {
    writeFileSync(join(project, "script.mjs"), script);
    return execFileSync(process.execPath, ["script.mjs"], { cwd: project, encoding: "utf8" });
  };

  beforeAll(() => {
    execFileSync(process.execPath, ["packages/cli/build/libraries.ts"], { cwd: checkout });
  });

  it("node-libvirt installs on its own, imports from plain JavaScript, and includes its types", () => {
    const project = installed("./packages/node-libvirt/dist");
    const script =
      "import { connect, LibvirtError } from 'node-libvirt'; console.log(typeof connect, LibvirtError.name)";
    expect(runScript(project, script)).toBe("function LibvirtError\n");
    expect(existsSync(join(project, "node_modules/node-libvirt/index.d.ts"))).toBe(true);
    expect(deadLinks(join(project, "node_modules/node-libvirt"))).toEqual([]);
  });

  describe("@berth/policy", () => {
    let project: string;
    beforeAll(() => {
      project = installed("./packages/policy/dist");
    });

    it("runs the example of its README as plain JavaScript", () => {
      const readme = readFileSync(join(project, "node_modules/@berth/policy/README.md"), "utf8");
      const [, example = "", output] = /```js\n(.*?)```.*?```\n(.*?)```/s.exec(readme) ?? [];
      expect(output).toContain("web2");
      expect(runScript(project, example)).toBe(output);
    });

    it("has all exports of its sources", async () => {
      const script = `import * as main from "@berth/policy";
        import { closestWord } from "@berth/policy/closest-word";
        console.log(JSON.stringify({ names: Object.keys(main), isSame: closestWord === main.closestWord }));`;
      const names = Object.keys(await import("@berth/policy")).sort();
      expect(JSON.parse(runScript(project, script))).toEqual({ names, isSame: true });
    });

    it("has complete types, which reject a wrong program", () => {
      writeFileSync(
        join(project, "program.mts"),
        `import type { Evaluation } from "@berth/policy";
        export const right = (evaluation: Evaluation): string | undefined => evaluation.promises[0]?.name;
        export const wrong = (evaluation: Evaluation): number | undefined => evaluation.promises[0]?.name;`,
      );
      const options = ["--strict", "--noEmit", "--module", "nodenext", "--pretty", "false", "program.mts"];
      const { stdout } = spawnSync(join(checkout, "node_modules/.bin/tsc"), options, {
        cwd: project,
        encoding: "utf8",
      });
      expect(stdout.match(/^\S.*?TS\d+/gm)).toEqual([expect.stringMatching(/^program\.mts\(3,\d+\): error TS2322$/)]);
    });

    it("has no link to a file that it lacks", () => {
      expect(deadLinks(join(project, "node_modules/@berth/policy"))).toEqual([]);
    });
  });

  it.each(["node-libvirt", "policy"])("refuses to pack the sources of %s, and names the built package", (name) => {
    const args = ["pack", "--dry-run", `./packages/${name}`];
    const { status, stderr } = spawnSync("npm", args, { cwd: checkout, encoding: "utf8" });
    expect(status).not.toBe(0);
    expect(stderr).toContain(`npm pack ./packages/${name}/dist`);
  });
});

describe("the Debian package", { tags: "dpkg" }, () => {
  const root = join(directory, "root");
  const build = (environment: Readonly<Record<string, string>>) =>
    execFileSync("deploy/deb.sh", [mkdtempSync(join(directory, "deb-"))], {
      cwd: checkout,
      encoding: "utf8",
      env: { ...process.env, DEB_COMPRESS: "-Znone", ...environment },
    }).trim();
  const dpkg = (...args: readonly string[]) => {
    // `bad-path` is needed because an unprivileged user has no sbin directories in PATH.
    const force = "--force-script-chrootless,depends,not-root,bad-path";
    const all = [`--root=${root}`, force, "--log=/dev/null", ...args];
    const { status, stdout, stderr } = spawnSync("dpkg", all, { encoding: "utf8" });
    return { status, output: stdout + stderr };
  };
  let file: string;

  beforeAll(() => {
    for (const name of ["info", "updates", "triggers"])
      mkdirSync(join(root, "var/lib/dpkg", name), { recursive: true });
    for (const name of ["status", "available"]) writeFileSync(join(root, "var/lib/dpkg", name), "");
    file = build({});
  });

  it("builds reproducibly, regardless of the time zone", () => {
    const checksum = (path: string) => createHash("sha256").update(readFileSync(path)).digest("hex");
    expect(checksum(build({ TZ: "Asia/Tokyo" }))).toBe(checksum(file));
  });

  it("has an SBOM that lists Node and the bundled libraries at their locked versions, but no development tools", () => {
    const unpack = 'dpkg-deb --fsys-tarfile "$0" | tar xO ./usr/share/doc/berth/sbom.cdx.json';
    const bom = JSON.parse(execFileSync("sh", ["-c", unpack, file], { encoding: "utf8" }));
    const listed = bom.components.map(({ name, version }: Record<string, string>) => `${name} ${version}`);
    const { packages } = JSON.parse(readFileSync(join(checkout, "package-lock.json"), "utf8"));
    const locked = (name: string) => `${name} ${packages[`node_modules/${name}`].version}`;
    const inside = ["libp2p", "@libp2p/crypto", "classic-level", "commander"].map(locked);
    expect(listed).toEqual(expect.arrayContaining([`node ${process.versions.node}`, ...inside]));
    expect(listed).not.toContain(locked("vitest"));
  });

  it("installs everything including Node and the manual, keeps state on removal, and deletes it on purge", () => {
    const installation = dpkg("-i", file);
    expect(installation, installation.output).toMatchObject({ status: 0 });
    const berth = join(root, "usr/lib/berth/current/packages/cli/bin/berth.js");
    expect(
      spawnSync(berth, ["--version"], { encoding: "utf8", env: { HOME: directory, PATH: "/usr/bin:/bin" } }).status,
    ).toBe(0);
    expect(readdirSync(join(root, "etc/systemd/system/multi-user.target.wants"))).toContain("berth-agent.path");
    const manPage = join(root, "usr/share/man/man1/berth.1.gz");
    expect(execFileSync("gzip", ["-dc", manPage], { encoding: "utf8" })).toContain(".TH BERTH 1");
    expectCompleteManual(join(root, "usr/lib/berth/package"));
    expectCompleteManual(join(root, "usr/lib/berth/current"));
    writeFileSync(join(root, "var/lib/berth/host.key"), "key");

    writeFileSync(join(root, "var/lib/berth/owned-guests"), '["web1"]\n');
    expect(dpkg("-r", "berth")).toMatchObject({ status: 1, output: expect.stringContaining("berth drain") });
    expect(existsSync(berth)).toBe(true);
    rmSync(join(root, "var/lib/berth/owned-guests"));

    expect(dpkg("-r", "berth").status).toBe(0);
    expect([berth, manPage].filter((path) => existsSync(path))).toEqual([]);
    expect(existsSync(join(root, "var/lib/berth/host.key"))).toBe(true);
    expect(dpkg("-P", "berth").status).toBe(0);
    expect(existsSync(join(root, "var/lib/berth"))).toBe(false);
  });
});
