/**
 * Builds the `dist` directory of each library that other programs may use: a package with JavaScript and declarations,
 * because Node does not run TypeScript under node_modules. Pack one with `npm pack ./packages/NAME/dist`. The workspaces
 * themselves use the sources.
 */
import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** The Node releases that each library supports. */
const libraries = { "node-libvirt": ">=20.19", policy: ">=22" };

interface Manifest {
  readonly exports: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly private?: boolean;
  readonly scripts?: object;
}

const checkout = fileURLToPath(new URL("../../..", import.meta.url));
const compiler = join(checkout, "node_modules", ".bin", "tsc");

/** The workspaces that `workspace` depends on are in no registry, so they are bundled. */
function buildPackage(workspace: string, target: string, node: string): void {
  const source = join(checkout, "packages", workspace);
  execFileSync(compiler, ["-p", join(source, "tsconfig.build.json"), "--outDir", target], { stdio: "inherit" });
  const {
    private: _private,
    scripts: _scripts,
    ...manifest
  }: Manifest = JSON.parse(readFileSync(join(source, "package.json"), "utf8"));
  const bundleDependencies = Object.keys(manifest.dependencies ?? {}).filter((name) => name.startsWith("@berth/"));
  for (const name of bundleDependencies)
    buildPackage(name.replace("@berth/", ""), join(target, "node_modules", name), node);
  const built = { ...manifest, exports: compiledExports(manifest), bundleDependencies, engines: { node } };
  writeFileSync(join(target, "package.json"), `${JSON.stringify(built, null, 2)}\n`);
}

function compiledExports({ exports }: Manifest): object {
  return Object.fromEntries(
    Object.entries(exports).map(([subpath, file]) => {
      const stem = file.replace(/^\.\/src\/(.*)\.ts$/, "./$1");
      return [subpath, { types: `${stem}.d.ts`, default: `${stem}.js` }];
    }),
  );
}

// The compiler is absent after `npm ci --omit=dev`, and hosts do not need the libraries.
if (existsSync(compiler)) {
  for (const [workspace, node] of Object.entries(libraries)) {
    const dist = join(checkout, "packages", workspace, "dist");
    rmSync(dist, { recursive: true, force: true });
    buildPackage(workspace, dist, node);
    copyFileSync(join(checkout, "packages", workspace, "README.md"), join(dist, "README.md"));
    copyFileSync(join(checkout, "LICENSE"), join(dist, "LICENSE"));
  }
}
