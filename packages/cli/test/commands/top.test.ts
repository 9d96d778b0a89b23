import { expect, it, onTestFinished } from "vitest";
import { serveExampleFleet } from "../../../../test/manual/example-fleet.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { run } from "../support/terminal-double.ts";

async function top(...args: readonly string[]) {
  const fleet = await serveExampleFleet(testDirectory());
  onTestFinished(() => fleet.close());
  return run(["top", ...args, "--socket", fleet.socketPath]);
}

it("shows the hosts, and then the busiest guests first", async () => {
  expect((await top()).stdout).toMatchInlineSnapshot(`
    "HOST  CPU  MEMORY       DISK       IOPS  NETWORK     GUESTS
    h1    3%   3GiB/64GiB   7.4MiB/s   257   1.1MiB/s    2
    h2    3%   1GiB/64GiB   2.2MiB/s   78    648.8KiB/s  1
    h3    18%  12GiB/64GiB  70.1MiB/s  2455  5.1MiB/s    1

    GUEST  HOST  CPU   MEMORY  DISK       IOPS  NETWORK
    db1    h3    280%  12GiB   70.1MiB/s  2455  5.1MiB/s
    web1   h1    42%   1GiB    1.6MiB/s   57    810.5KiB/s
    web2   h2    40%   1GiB    2.2MiB/s   78    648.8KiB/s
    mail   h1    14%   2GiB    5.7MiB/s   200   302.6KiB/s
    "
  `);
});

it("adds the peaks for a longer period, and sorts by another figure", async () => {
  const { stdout, stderr } = await top("--since", "1d", "--sort", "disk");
  expect(stdout).toMatchInlineSnapshot(`
    "HOST  CPU  PEAK  MEMORY       DISK       IOPS  NETWORK     GUESTS
    h1    2%   7%    3GiB/64GiB   3.4MiB/s   117   1.2MiB/s    2
    h2    2%   5%    1GiB/64GiB   1.1MiB/s   38    813.8KiB/s  1
    h3    7%   22%   12GiB/64GiB  14.5MiB/s  507   1.8MiB/s    1

    GUEST  HOST  CPU   PEAK  MEMORY  DISK       IOPS  NETWORK
    db1    h3    115%  352%  12GiB   14.5MiB/s  507   1.8MiB/s
    mail   h1    8%    25%   2GiB    2.3MiB/s   79    262KiB/s
    web1   h1    31%   99%   1GiB    1.1MiB/s   38    984.1KiB/s
    web2   h2    26%   77%   1GiB    1.1MiB/s   38    813.8KiB/s
    "
  `);
  expect(stderr).toBe("");
});

it("prints one JSON document with the hosts and the guests", async () => {
  expect(JSON.parse((await top("--since", "90m", "-o", "json")).stdout)).toMatchObject({
    kind: "LoadList",
    partial: false,
    period_seconds: 5_400,
    hosts: [{ name: "h1", cpus: 16, guests: 2 }, { name: "h2" }, { name: "h3" }],
    items: [{ name: "db1", host: "h3", memory_used_bytes: 12 * 2 ** 30 }, {}, {}, { name: "mail" }],
  });
});

it.each([
  ["25h", "more than a day ago"],
  ["2999-01-01", "in the future"],
  ["soon", "is not a time"],
])("refuses --since %s", async (since, problem) => {
  expect(await top("--since", since)).toMatchObject({ stdout: "", stderr: expect.stringContaining(problem) });
});
