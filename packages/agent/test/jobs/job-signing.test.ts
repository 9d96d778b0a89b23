/** What a host with the fleet key signs for the jobs that reach it from other hosts. */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { type GuestJob, newJob } from "../../src/jobs/engine/job-schema.ts";
import { JobSigning } from "../../src/jobs/engine/job-signing.ts";
import { grantLifetimeMs } from "../../src/jobs/engine/job-store.ts";

const resize = (cpus: number) => [{ kind: "policy", edit: { kind: "resize", cpus } } as const];
const job = newJob({
  id: randomUUID(),
  guests: ["db"],
  steps: resize(2),
  command: "set db",
  operator: "root",
  origin: "h1",
  afterPolicy: 0,
});
const denied = { code: "NOT_AUTHORISED" };

async function signer(signForMembers: boolean) {
  const directory = testDirectory();
  const listen = ["/ip4/192.0.2.1/tcp/7946"];
  const [home] = await makeFleet(
    ["h1", "h2", "nas"].map((host) => ({ host, listen, stateDir: join(directory, host), hypervisor: host !== "nas" })),
  );
  const calls = {} as Record<"mayPush" | "push", (from: string, body: { job: GuestJob }) => Promise<object>>;
  const rpc = { register: (handlers: object) => Object.assign(calls, handlers) };
  const jobStore = { learn: async () => false };
  const signing = new JobSigning({
    agent: { signForMembers },
    config: home,
    home,
    membership: home,
    rpc,
    jobStore,
  } as never);
  return { ...calls, granted: (plain: GuestJob) => ({ ...plain, grant: signing.grant(plain) }) };
}

test("a grant covers its job on any host, but no other edit, guest or time", async () => {
  const { mayPush, push, granted } = await signer(false);
  await mayPush("h2", { job: { ...granted(job), host: "h2", round: 3 } });
  const others: GuestJob[] = [
    job,
    { ...granted(job), steps: resize(8) },
    { ...granted(job), guests: ["web"] },
    { ...granted(job), id: randomUUID() },
    granted({ ...job, createdMs: job.createdMs - grantLifetimeMs }),
  ];
  for (const other of others) await expect(push("h2", { job: other })).rejects.toMatchObject(denied);
  await expect(push("h2", { job: granted(job) })).rejects.toThrow("another host has taken the job over");
});

test("sign_for_members covers the jobs of hosts that run guests, but not those of a witness", async () => {
  const { mayPush } = await signer(true);
  await mayPush("h2", { job });
  await expect(mayPush("nas", { job })).rejects.toMatchObject(denied);
});
