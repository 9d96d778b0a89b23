import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFailed, onTestFinished } from "vitest";
import { launcher } from "../../../../test/support/launcher.ts";
import { ownLoopback } from "../../../../test/support/loopback.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { run } from "../support/terminal-double.ts";

it("joins and runs the agent in one command, needs no token the second time, and is refused on a hypervisor host", async () => {
  const directory = testDirectory();
  const configOf = (host: string) => {
    const config = {
      state_dir: join(directory, host),
      run_dir: join(directory, `${host}-run`),
      policy: join(directory, "none.cf"),
    };
    writeFileSync(
      join(directory, `${host}.yaml`),
      JSON.stringify({ ...config, embedded: true, mdns: false, http_listen: "" }),
    );
    return ["--config", join(directory, `${host}.yaml`)];
  };
  const [h1, nas] = [configOf("h1"), configOf("nas")];
  const addressArgs = (host: string) => ["--host", host, "--listen", `/ip4/${ownLoopback()}/tcp/7946`];
  const start = (...argv: readonly string[]) => {
    const child = spawn(launcher, argv);
    const log = child.stderr.toArray();
    onTestFailed(async () => console.error(`berth ${argv[0]}: ${(await log).join("")}`));
    const ended = once(child, "exit");
    const stop = async () => void (child.kill() && (await ended));
    onTestFinished(stop);
    return { child, stop };
  };
  const hosts = async () => (await run(["get", "hosts", ...nas])).stdout;
  const bothUp = /^h1 +voter +up .*\nnas +voter, witness +up /m;

  const init = start("fleet", "init", "--tokens", "1", ...addressArgs("h1"), ...h1);
  const token = (await init.child.stdout.toArray()).join("");
  start("agent", ...h1);
  const first = start("witness", "-", ...addressArgs("nas"), ...nas);
  first.child.stdin.end(token);
  await expect.poll(hosts, { timeout: 60_000 }).toMatch(bothUp);
  await first.stop();
  start("witness", ...nas);
  await expect.poll(hosts, { timeout: 60_000 }).toMatch(bothUp);
  expect((await run(["witness", ...h1])).exitCode).toBe(6);
});
