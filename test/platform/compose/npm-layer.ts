import { execFile } from "node:child_process";
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);

const layer = (image: string) => `FROM ${image}
ADD npm-*.tgz /usr/local/lib/
RUN ln -s ../lib/package/bin/npm-cli.js /usr/local/bin/npm
COPY node /usr/local/bin/
`;

/** Uses npm's own tarball, which installs in a second. Debian's package pulls in 400 others and takes a minute. */
export async function addNpm(image: string, environment: NodeJS.ProcessEnv): Promise<void> {
  const context = mkdtempSync(join(tmpdir(), "berth-npm-"));
  try {
    await run("npm", ["pack", "--silent", "npm@11"], { cwd: context });
    copyFileSync(process.execPath, join(context, "node"));
    writeFileSync(join(context, "Dockerfile"), layer(image));
    await run("docker", ["build", "--network=host", "-t", image, context], { env: environment });
  } finally {
    rmSync(context, { recursive: true, force: true });
  }
}
