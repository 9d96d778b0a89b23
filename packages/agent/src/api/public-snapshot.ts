/** The agent's state for readers without a login. It has no operator's name, so no view of it can show one. */
import type { GuestView, HostView } from "@berth/claims";
import { anyOperator, reasonWithoutOperator, stopsInForce } from "@berth/fleet/membership/stops";
import type { ReportedEvent } from "@berth/p2p/agent-notice";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { type JobItem, jobOperatorPrefix } from "../status/items/job-items.ts";
import { publicEvent } from "./public-events.ts";

type Field = keyof AgentSnapshot;
type Rule<Name extends Field> =
  | "shown"
  | (undefined extends AgentSnapshot[Name] ? "omitted" : never)
  | ((value: NonNullable<AgentSnapshot[Name]>, snapshot: AgentSnapshot) => AgentSnapshot[Name]);

/** The compiler asks for a row for each new field. `shown` is for those that neither name nor quote an operator. */
const rules: { readonly [Name in Field]-?: Rule<Name> } = {
  fleet: "shown",
  self: "shown",
  release: "shown",
  wallClockMs: "shown",
  upMs: "shown",
  claims: publicClaims,
  policy: "shown",
  rollout: "omitted",
  deadMan: "shown",
  degraded: "shown",
  leaseChannel: "shown",
  portFaults: "shown",
  members: "shown",
  peers: "shown",
  clockSkew: "shown",
  counters: "shown",
  facts: "shown",
  // A run id can encode a stop order. Views take stops from `claims`, and only the commands for claims print run ids.
  gossip: "shown",
  observation: "shown",
  hypervisorProblem: "shown",
  // A promise that is kept has the protocol's reason for the guest.
  lastPass: (pass) => ({
    ...pass,
    promises: pass.promises.map((promise) => (promise.outcome === "kept" ? { ...promise, reason: "" } : promise)),
  }),
  acts: () => [],
  draining: "shown",
  jobs: (jobs) => jobs.map(publicJob),
  moves: "shown",
  places: "shown",
  troubles: publicProblems,
  journals: (journals) => mapValues(journals, (events, host) => events.map((event) => publicReport(event, host))),
  // A mail address is an operator's name, and a mail server's error repeats it.
  failingReceivers: (receivers) =>
    receivers.map(({ kind }) => ({ kind, target: "not shown", problem: seeCommand("status") })),
  drawbacks: "shown",
  storedOrders: (orders) => orders.map((order) => ({ ...order, operator: anyOperator })),
  pools: "shown",
  books: "shown",
  recordOf: "shown",
  protectionOf: "shown",
  needsConfirmation: "shown",
  canPowerOff: "shown",
  stateDisk: "shown",
  failedPromises: "shown",
  unknownGuests: "shown",
  silentGuests: "shown",
  drains: "shown",
  holdWords: "shown",
  watchdogs: "shown",
  readiness: "shown",
  stores: "shown",
  replication: "shown",
  guestNetworks: "shown",
  space: "shown",
  // The problem of a guest is the error of its last backup job.
  backups: (reports) =>
    mapValues(reports, (report) => ({
      ...report,
      guests: report.guests.map((state) =>
        state.problem === undefined ? state : { ...state, problem: seeCommand("status") },
      ),
    })),
};

export function publicSnapshot(snapshot: AgentSnapshot): AgentSnapshot {
  const fields = Object.entries(rules).flatMap(([name, rule]) => {
    const value = snapshot[name as Field];
    if (value === undefined || rule === "omitted") return [];
    return [[name, rule === "shown" ? value : rule(value as never, snapshot)]];
  });
  return Object.fromEntries(fields);
}

/** A job's reason and log quote refusals, which name the operator whose command stands in the way. */
export function publicJob(job: JobItem): JobItem {
  const reason = job.state === "running" || job.reason === null ? job.reason : seeCommand("get jobs");
  return { ...job, operator: anyOperator, reason, error: null, log: [] };
}

function seeCommand(command: string): string {
  return `\`berth ${command}\` shows why`;
}

function publicClaims({ config: { reset: _, ...config }, stops, maintenance, guests, ...rest }: HostView): HostView {
  const by = (operator: string) => (operator.startsWith(jobOperatorPrefix) ? "a job" : anyOperator);
  return {
    ...rest,
    config,
    guests: guests.map(publicGuest),
    ...(stops && { stops: stops.map((order) => ({ ...order, by: by(order.by) })) }),
    // The reason is the error that ended `berth maintain`.
    ...(maintenance && { maintenance: { ...maintenance, reason: maintenance.reason && seeCommand("status") } }),
  };
}

function publicGuest(view: GuestView): GuestView {
  const reason = reasonWithoutOperator(view);
  if (view.stoppedBy !== undefined) return { ...view, reason, stoppedBy: anyOperator };
  return reason === view.reason ? view : { ...view, reason };
}

/** Hosts of release 0.5.0 give the operator's stop as the reason of a crashing guest. */
function publicProblems(reports: NonNullable<AgentSnapshot["troubles"]>, { claims }: AgentSnapshot) {
  const stopped = new Set(stopsInForce(claims).map(({ guest }) => guest));
  return mapValues(reports, ({ ailing, ...report }) => ({
    ...report,
    ...(ailing && {
      ailing: ailing.map((each) => (stopped.has(each.guest) ? { ...each, why: "it is being stopped" } : each)),
    }),
  }));
}

/** Events are immutable, and the page groups them again only if their references change. */
const publicReports = new WeakMap<ReportedEvent, ReportedEvent>();

function publicReport(event: ReportedEvent, host: string): ReportedEvent {
  const known = publicReports.get(event) ?? { ...publicEvent(event, host), id: event.id, atMs: event.atMs };
  publicReports.set(event, known);
  return known;
}

function mapValues<Value>(map: ReadonlyMap<string, Value>, change: (value: Value, key: string) => Value) {
  return new Map([...map].map(([key, value]) => [key, change(value, key)]));
}
