import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { dirname, isAbsolute, join, resolve } from "node:path";
import { refuseCanary } from "@berth/agent/jobs/policy-edits/push-checks";
import { unpackPolicy } from "@berth/host-policy/rollout/policy-bundle";
import { newestDocument } from "@berth/host-policy/rollout/policy-history";
import { shellWord } from "@berth/model";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { type FleetOptions, stateDirOf } from "../membership/fleet-options.ts";
import { type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { writeBase } from "./policy-base.ts";
import { pushFiles } from "./push.ts";
import { catchUp, findSigner, type SignOptions } from "./sign.ts";

async function copyNewest(directory: string, options: FleetOptions, session: Session) {
  const newest = newestDocument(await stateDirOf(options, session));
  if (newest === undefined || newest.entry === null)
    throw new CliError("NOT_FOUND", "no pushed policy is in force: each host reads its own files", {
      remedy: "`berth policy push` deploys this host's files.",
    });
  if (existsSync(directory))
    throw new CliError("REFUSED", `${directory} already exists`, { remedy: "Name a new directory." });
  mkdirSync(dirname(directory), { recursive: true });
  // Use a temporary directory: unpacking removes leftovers next to its target, which may be the operator's files.
  const work = mkdtempSync(`${directory}-`);
  try {
    await unpackPolicy({ ...newest, entry: newest.entry }, join(work, "files"));
    writeBase(join(work, "files"), { ...newest, copy: randomBytes(8).toString("hex") });
    renameSync(join(work, "files"), directory);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  return { ...newest, entry: newest.entry };
}

export async function pull(directory: string, options: FleetOptions & OutcomeOptions, session: Session): Promise<void> {
  const { number, digest, entry } = await copyNewest(directory, options, session);
  session.note(`Policy ${number} is in ${join(directory, entry)}.`);
  await printOutcomes(
    [{ act: "policy pull", target: directory, outcome: "done", details: { number, digest } }],
    options,
    session,
  );
}

/** The edited files are kept unless they were pushed, so that no work is lost. */
export async function edit(file: string | undefined, options: SignOptions, session: Session): Promise<void> {
  if (file !== undefined && (isAbsolute(file) || file.split("/").includes("..")))
    throw new CliError("USAGE", `${file} is not a path within the policy`);
  const stateDir = await stateDirOf(options, session);
  await findSigner(options, session);
  await catchUp(options, session);
  refuseCanary(newestDocument(stateDir));
  // /tmp may forbid executing the policy's scripts.
  const directory = resolve(stateDir, `policy-edit-${randomBytes(3).toString("hex")}`);
  const { entry } = await copyNewest(directory, options, session);
  let isPushed = false;
  try {
    runEditor(join(directory, file ?? entry), session);
    await pushFiles(directory, { act: "policy edit", options: { ...options, wait: true } }, session);
    isPushed = options.dryRun !== true;
  } finally {
    if (isPushed) rmSync(directory, { recursive: true });
    else session.note(`Your files are kept. To deploy them: berth policy push ${shellWord(directory)}`);
  }
}

/** The variable may contain arguments, as for Git. */
function runEditor(path: string, { terminal: { environment: env } }: Session): void {
  const editor = env.VISUAL || env.EDITOR || (existsSync("/usr/bin/editor") ? "editor" : "vi");
  const { status } = spawnSync("/bin/sh", ["-c", `${editor} "$1"`, "sh", path], { env, stdio: "inherit" });
  if (status !== 0)
    throw new CliError("EDITOR_FAILED", `the editor \`${editor}\` failed: nothing was pushed`, {
      remedy: "Set EDITOR to choose another.",
    });
}
