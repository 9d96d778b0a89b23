import type { PassReport, PromiseReport } from "@berth/agent/converge/pass-report";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { CliError } from "../core/cli-error.ts";
import { type ExitCode, exitCodes } from "../core/exit-code.ts";
import { fleetPresence } from "../core/fleet-presence.ts";
import { readHostConfig } from "../core/host-config.ts";
import { outputChoice, type PassOptions } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import type { Unreachable } from "../output/envelope.ts";
import { printableLines } from "../output/printable.ts";
import type { Column } from "../output/table.ts";
import { refuseErrors } from "../policy/findings.ts";
import { policyFiles } from "../policy/policy-source.ts";
import { outcomeView, type PassRow, passJson, passRows } from "../views/pass-view.ts";
import { passListener, printProblems, type Verbosity } from "./pass-notes.ts";

export interface PassRequest {
  readonly files: readonly string[];
  readonly options: PassOptions & OutputChoice;
  readonly dryRun: boolean;
  readonly ignoreLocks: boolean;
  readonly verbosity: Verbosity;
  readonly columns: readonly Column<PassRow>[];
  /** Whether to print the policy's `reports` promises, as cf-agent does. */
  readonly printReports: boolean;
  /** Pending changes of guests that have a stop order or run on other hosts. This host takes no steps for them. */
  readonly elsewhere?: ReadonlyMap<string, PromiseReport["pending"]>;
}

/** @throws CliError POLICY_INVALID, NO_POLICY, USAGE, REFUSED */
export async function runPass(request: PassRequest, session: Session): Promise<void> {
  const { BerthHost } = await import("@berth/agent/converge/converge");
  const config = await readHostConfig(request.options, session);
  if (request.elsewhere === undefined || !request.dryRun) await requireStandalone(config, request, session);
  await using host = new BerthHost({ config });
  const standalone = await host.converge({
    files: policyFiles(request.files, config),
    ...policyOptions(request.options),
    dryRun: request.dryRun,
    ignoreLocks: request.ignoreLocks,
    explain: request.verbosity === "verbose",
    signal: session.terminal.interruptSignal(),
    onEvent: passListener(request.verbosity, session),
  });
  const report = request.elsewhere === undefined ? standalone : inFleet(standalone, request.elsewhere);
  await refuseErrors(report.diagnostics, undefined, session, request.verbosity === "quiet" ? "warning" : "info");
  printProblems(report, session);
  await showPass(report, request, session);
  session.exitCode = exitCodeOf(report, request.options.detailedExitcode === true);
}

function inFleet(report: PassReport, elsewhere: NonNullable<PassRequest["elsewhere"]>): PassReport {
  const promises = report.promises.map((promise) => {
    const pending = promise.kind === "guest" ? elsewhere.get(promise.name) : undefined;
    return pending === undefined ? promise : { ...promise, steps: [], pending };
  });
  return { ...report, promises };
}

/** In a fleet only a dry run is allowed: a real run could start another host's guests. @throws CliError REFUSED */
async function requireStandalone(
  config: BerthConfig,
  { options, dryRun }: PassRequest,
  session: Session,
): Promise<void> {
  const stateDir = await fleetDirectory(config, options, session);
  const presence = fleetPresence(stateDir);
  if (presence === "absent") return;
  if (dryRun) {
    const belongs = presence === "there" ? "belongs" : "may belong";
    session.note(
      `This host ${belongs} to a fleet: this shows what a standalone host would do, but its agent first needs a claim for each guest.`,
    );
    return;
  }
  const danger = "converging manually could start guests that another host runs";
  if (presence === "hidden") {
    throw new CliError("REFUSED", `${stateDir} cannot be read, so this host may belong to a fleet: ${danger}`, {
      remedy: "Run it as a user who can read that directory.",
    });
  }
  throw new CliError("REFUSED", `this host belongs to a fleet: ${danger}`, {
    remedy: "Its agent applies the policy; `berth reload` makes it do so now, and `berth status` shows the result.",
  });
}

/** `--state-dir` only relocates the locks: the real guests still belong to the fleet in the configured directory. */
async function fleetDirectory(config: BerthConfig, options: PassOptions, session: Session): Promise<string> {
  if (config.embedded || options.stateDir === undefined) return config.stateDir;
  return (await readHostConfig(options.config === undefined ? {} : { config: options.config }, session)).stateDir;
}

function policyOptions({ define, negate, bundlesequence }: PassOptions) {
  return {
    classes: define ?? [],
    negatedClasses: negate ?? [],
    ...(bundlesequence === undefined ? {} : { bundleSequence: bundlesequence }),
  };
}

async function showPass(
  report: PassReport,
  { options, columns, printReports }: PassRequest,
  session: Session,
): Promise<void> {
  const choice = outputChoice(options);
  if (choice.output === "table" || choice.output === "wide") {
    if (printReports) for (const text of report.reports) session.data(printableLines(`R: ${text}\n`));
    session.table(columns, passRows(report.promises), choice);
    return;
  }
  const rest = { unreachable: unreachableOf(report, session.host), extra: passJson(report) };
  await session.list(outcomeView, report.promises, choice, rest);
}

function unreachableOf(report: PassReport, host: string): Unreachable[] {
  return report.hypervisors
    .filter(({ reachable }) => !reachable)
    .map(({ type, uri, error }) => ({
      host,
      type,
      ...(uri === undefined ? {} : { uri }),
      reason: error?.message ?? "cannot be reached",
    }));
}

/** Failures take precedence over refusals. Pending changes count only with `--detailed-exitcode`. */
function exitCodeOf({ counts, promises, interrupted }: PassReport, detailed: boolean): ExitCode {
  if (counts.failed > 0 || interrupted) return exitCodes.error;
  if (counts.denied > 0) return exitCodes.refusedForSafety;
  if (!detailed) return exitCodes.fine;
  const waiting = promises.some(({ outcome, steps, pending }) => {
    return pending.length > 0 || (outcome === "skipped" && steps.length > 0);
  });
  return waiting ? exitCodes.changes : exitCodes.fine;
}
