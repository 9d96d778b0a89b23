import { execFile } from "node:child_process";
import { mkdir, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);

const refusal = `body common control { bundlesequence => { "refused" }; }
bundle agent refused { reports: "cf-agent refuses this policy"; }
`;

/** Runs policies with cf-agent in a private work directory, so that the machine's own CFEngine state is untouched. */
export class CfAgent {
  readonly #directory: string;
  readonly #environment: Readonly<Record<string, string | undefined>>;
  #runs = 0;

  private constructor(directory: string) {
    this.#directory = directory;
    this.#environment = { ...process.env, CFENGINE_TEST_OVERRIDE_WORKDIR: directory };
  }

  /** @param directory an empty directory */
  static async prepare(directory: string): Promise<CfAgent> {
    const agent = new CfAgent(directory);
    await mkdir(join(directory, "bin"));
    await mkdir(join(directory, "ppkeys"), { mode: 0o700 });
    // Replace the built-in failsafe policy, which would start CFEngine's daemons after a rejected policy.
    await mkdir(join(directory, "inputs"), { mode: 0o700 });
    await writeFile(join(directory, "inputs", "failsafe.cf"), refusal, { mode: 0o600 });
    await symlink("/usr/bin/cf-promises", join(directory, "bin", "cf-promises"));
    await run("/usr/bin/cf-key", [], { env: agent.#environment });
    return agent;
  }

  async reportsOf(policy: string): Promise<readonly string[]> {
    const path = join(this.#directory, `policy${this.#runs++}.cf`);
    await writeFile(path, policy, { mode: 0o600 });
    const { stdout } = await run("/usr/bin/cf-agent", ["-K", "-f", path], { env: this.#environment, timeout: 20_000 });
    const lines = stdout.split("\n").filter((line) => line.startsWith("R: "));
    return lines.map((line) => line.slice("R: ".length));
  }
}
