/**
 * The routes of the API; `npm run reference` generates the manual's table from them. A GET is served from one snapshot
 * and waits for no hypervisor or peer, so status works while both are unreachable. Only the details of guests, the
 * load and the progress of jobs are fetched, for a limited time.
 */

import { requireTrialHost, signRequestSchema } from "@berth/host-policy/rollout/sign-request";
import * as z from "zod";
import { type OperatorCall, operatorCalls } from "../migration/calls.ts";
import { authoriseCallTo, isObserver, type OperationRequest } from "../operations/check-request.ts";
import { commandTable, operationOf } from "../operations/command-table.ts";
import { name, text } from "../operations/operation.ts";
import { operateBody, ordersBody } from "../operations/request-schema.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { fleetOutages, incidentItem, isIncident } from "../status/incidents/incidents.ts";
import { type Envelope, envelope } from "../status/items/envelope.ts";
import { type DescribedKind, type Descriptions, describeResource } from "../status/views/describe.ts";
import { explainGuest } from "../status/views/explain-guest.ts";
import { guestItems, knownGuests } from "../status/views/fleet-guests.ts";
import { claimItems, hostItems, peerItems } from "../status/views/fleet-hosts.ts";
import { holdItems, holdList } from "../status/views/holds.ts";
import { whyNotReady } from "../status/views/host-ready.ts";
import { networkItems, networksElsewhere } from "../status/views/host-views.ts";
import { promiseItems } from "../status/views/promise-items.ts";
import { reachabilityByHost, unreachableItems } from "../status/views/reachability.ts";
import { policyItem } from "../status/views/status-item.ts";
import { agentStatus } from "./agent-status.ts";
import { RefusedRequest } from "./api-failure.ts";
import { backupRoutes } from "./backup-routes.ts";
import { consoleRoutes } from "./console-routes.ts";
import { eventsQuery, matchesQuery, withPeerEvents } from "./event-query.ts";
import { followEvents } from "./follow-events.ts";
import { guestRoutes } from "./guest-routes.ts";
import { send } from "./http-connection.ts";
import { jobRoutes } from "./job-routes.ts";
import { loadRoutes } from "./load-routes.ts";
import { requireAllowed } from "./operator-rights.ts";
import { assetNames, sendPage } from "./page/serve-page.ts";
import { poolRoutes } from "./pool-routes.ts";
import type { ResponseBodies } from "./response-bodies.ts";
import { requireRoot, rootToken } from "./root-token.ts";
import { type Body, JsonText, type Reply, type Route, type RouteContext, route } from "./route.ts";
import { encodePlacementSnapshot, encodeSnapshot } from "./snapshot-wire.ts";
import { strictRefusal } from "./strict-refusal.ts";
import { knownName } from "./typed-name.ts";

/** Maximum length of the domain XML that the hook sends, in characters. A real definition has a few thousand. */
const hookXmlMax = 500_000;

/** A body that does not match is accepted and ignored, for compatibility with earlier releases. */
const reloadBody = z.object({ operator: text.optional() }).catch({});

const commandResponses = { 200: "Plan", 202: "CommandResult" } as const;

export const routes: readonly Route[] = [
  get("/", "public", "the status page", "text/html", (_, { query, response, agent }) =>
    sendPage("", query, response, agent),
  ),
  ...assetNames.map((asset) =>
    route({
      method: "GET",
      path: `/${asset}`,
      permission: "public",
      responses: { 200: asset.endsWith(".css") ? "text/css" : "text/javascript" },
      handle: ({ query, response, agent }) => sendPage(asset, query, response, agent),
    }),
  ),
  route({
    method: "GET",
    path: "/healthz",
    permission: "public",
    summary: "200 while the agent runs",
    responses: { 200: "text/plain" },
    handle: ({ response }) => send(response, 200, "ok\n", "text/plain"),
  }),
  route({
    method: "GET",
    path: "/readyz",
    permission: "public",
    summary: "200 if the host can take guests, else 503 with one line per reason",
    responses: { 200: "text/plain", 503: "text/plain" },
    handle({ agent, response }) {
      const missing = whyNotReady(agent.snapshot());
      send(response, missing.length === 0 ? 200 : 503, `${missing.join("\n") || "ready"}\n`, "text/plain");
    },
  }),
  route({
    method: "GET",
    path: "/metrics",
    permission: "public",
    summary: "Prometheus metrics",
    responses: { 200: "text/plain" },
    handle: async ({ response, metrics }) => send(response, 200, await metrics.text(), "text/plain; version=0.0.4"),
  }),

  get("/v1/status", "observer", "what `berth status` shows", "StatusList", (snapshot, { agent }) =>
    list("Status", snapshot, [agentStatus(agent, snapshot)]),
  ),
  get("/v1/guests", "observer", "the fleet's guests", "GuestList", (snapshot) =>
    list("GuestList", snapshot, guestItems(snapshot)),
  ),
  get(
    "/v1/guests/NAME",
    "observer",
    "one guest in detail",
    "GuestDescriptionList",
    describe("guest", "GuestDescription"),
  ),
  get("/v1/hosts", "observer", "the fleet's hosts", "HostList", (snapshot) =>
    list("HostList", snapshot, hostItems(snapshot)),
  ),
  get("/v1/hosts/NAME", "observer", "one host in detail", "HostDescriptionList", describe("host", "HostDescription")),
  get("/v1/networks", "observer", "this host's networks", "NetworkList", (snapshot) =>
    envelope("NetworkList", snapshot.self, networkItems(snapshot), networksElsewhere(snapshot)),
  ),
  get(
    "/v1/networks/NAME",
    "observer",
    "one network in detail",
    "NetworkDescriptionList",
    describe("network", "NetworkDescription"),
  ),
  get("/v1/claims", "observer", "each guest's owner", "ClaimList", (snapshot) =>
    list("ClaimList", snapshot, claimItems(snapshot)),
  ),
  get("/v1/promises", "observer", "promises and their outcomes", "PromiseList", (snapshot) =>
    list("PromiseList", snapshot, promiseItems(snapshot)),
  ),
  get("/v1/peers", "observer", "peer connections", "PeerList", (snapshot) =>
    list("PeerList", snapshot, peerItems(snapshot)),
  ),
  get(
    "/v1/holds",
    "observer",
    "active holds; `hosts` has each host's `serials`, and whether its lease is `settled`",
    "HoldList",
    holdList,
  ),
  get("/v1/policy", "observer", "the policy in force", "Policy", ({ policy }) => policyItem(policy)),
  get("/v1/members", "observer", "the signed member list", "MemberDocument", ({ members }) => members),
  route({
    method: "GET",
    path: "/v1/explain",
    permission: "observer",
    summary: "why a guest does or does not run on a host",
    schema: z.object({ guest: z.string().min(1), on: z.string().optional() }),
    responses: { 200: "ExplanationList" },
    handle({ agent }, { guest, on }) {
      const snapshot = agent.snapshot();
      const item = explainGuest(snapshot, guest, on && nameOf("host", on, snapshot));
      if (item === undefined) throw new RefusedRequest(404, "NOT_FOUND", `the fleet has no host "${on}"`);
      return list("Explanation", snapshot, [item]);
    },
  }),
  route({
    method: "GET",
    path: "/v1/events",
    permission: "observer",
    summary:
      "the event log; `follow=1` streams one event per line. With `guest` and no `since_id`, also other hosts' events, marked `said_by`",
    schema: eventsQuery,
    responses: { 200: "EventList" },
    stream: "Event",
    handle({ agent, response }, query) {
      if (query.follow) return followEvents(agent, query, response);
      const snapshot = agent.snapshot();
      const own = agent.events(query.sinceId, query.sinceMs).filter((event) => matchesQuery(event, query));
      return envelope("EventList", snapshot.self, withPeerEvents(own, query, snapshot));
    },
  }),
  route({
    method: "GET",
    path: "/v1/incidents",
    permission: "observer",
    summary: "the incidents in the event logs of all hosts, each with its timeline",
    schema: eventsQuery,
    responses: { 200: "IncidentList" },
    handle({ agent }, { sinceMs = 0, guest }) {
      const snapshot = agent.snapshot();
      const found = fleetOutages(snapshot, agent.events(0, sinceMs), sinceMs).filter(
        (outage) =>
          isIncident(outage) && (guest === undefined || outage.entries.some((entry) => entry.guest === guest)),
      );
      return envelope("IncidentList", snapshot.self, found.map(incidentItem).reverse());
    },
  }),
  // Not for observers: guest definitions may contain passwords.
  get(
    "/v1/snapshot",
    "admin",
    "the agent's whole state",
    "InternalState",
    (snapshot) => new JsonText(snapshot, encodeSnapshot),
  ),
  route({
    method: "GET",
    path: "/v1/rollout",
    permission: "admin",
    summary: "the part of the snapshot that shows each host's policy",
    responses: { 200: "InternalState" },
    handle({ agent }) {
      const { self, members, peers, rollout } = agent.rollout?.() ?? agent.snapshot();
      return new JsonText({ self, members, peers, ...(rollout && { rollout }) }, encodeSnapshot);
    },
  }),
  get(
    "/v1/books",
    "admin",
    "the placement input of `berth plan` and `berth balance`",
    "InternalState",
    ({ books }) => new JsonText(books?.() ?? { hosts: [], guests: [] }, encodePlacementSnapshot),
  ),

  forOperators(
    post(
      "/v1/operate",
      "an operator command; 202 once accepted, not once complete",
      commandResponses,
      operateBody,
      operate,
    ),
  ),
  forOperators(
    post(
      "/v1/orders",
      "an operator command for another host; 202 once that host has accepted it",
      commandResponses,
      ordersBody,
      operate,
    ),
  ),
  post(
    "/v1/holds",
    "sets a hold, or ends it with 0 `seconds`; 202 with the `hosts` that have to acknowledge it",
    { 202: "HoldResult" },
    commandTable.hold.schema.omit({ kind: true }),
    async (context, body) => {
      const { hosts = [], left_out = [] } = await operate(context, { command: { ...body, kind: "hold" } });
      const hold = holdItems(context.agent.snapshot()).find(({ subject }) => subject === body.subject) ?? null;
      return { hold, hosts, left_out };
    },
  ),
  moveRoute("plan", "how and where the owner would move a guest", "MovePlan", queryMoves("plan")),
  moveRoute("list", "the host's current and recent migrations", "MoveList", queryMoves("listMoves")),
  moveCommand("start", "move", "starts migrations from the host"),
  moveCommand("cancel", "cancel-move", "cancels a migration"),
  ...consoleRoutes,
  ...guestRoutes,
  ...loadRoutes,
  ...jobRoutes,
  ...poolRoutes,
  ...backupRoutes,
  get("/v1/openapi.json", "observer", "these routes as an OpenAPI document", "OpenApiDocument", async () => {
    const { openApiDocument } = await import("./open-api.ts");
    return new JsonText(openApiDocument(routes, commandTable));
  }),
  post(
    "/v1/policy/sign",
    "For `berth policy push` without the fleet key: has a signer sign the policy, or only names the signer",
    { 200: "SigningResult" },
    z.strictObject({ policy: signRequestSchema.optional(), policy_token: rootToken }),
    async (context, { policy, policy_token }) => {
      const { agent } = context;
      if (agent.policySigning === undefined)
        throw new RefusedRequest(404, "NOT_FOUND", "this agent cannot ask a signer");
      if (policy !== undefined) {
        await requireRoot(context, policy_token, "this request changes the policy");
        requireTrialHost(policy.first, agent.snapshot().members);
      }
      return agent.policySigning.request(policy);
    },
  ),
  post(
    "/v1/reload",
    "reloads the policy and returns the one in force",
    { 200: "Policy" },
    reloadBody,
    async ({ agent, log }, { operator }) => {
      agent.audit?.("reload", operator);
      log.info("RELOAD_ASKED", "policy reload requested on the local socket", { audit: true });
      return policyItem(await agent.reload());
    },
  ),
  post(
    "/v1/leave",
    "the last host leaves its fleet with its guests running; 202 once the agent is stopping",
    { 202: "LeaveResult" },
    z.strictObject({
      operator: text,
      prepared: z.boolean().optional().describe("`berth fleet leave --prepare` has just defined the guests here"),
    }),
    async ({ agent, log, response }, { operator, prepared }) => {
      const notes = await agent.leave(operator, prepared);
      log.warn("OPERATOR_COMMAND", "operator command on the local socket: leave", { audit: true, operator });
      response.statusCode = 202;
      return { taken: "leave" as const, notes };
    },
  ),
  {
    ...post(
      "/v1/hook",
      "libvirt's hook asks whether a guest may start here",
      { 200: "HookVerdict" },
      z.strictObject({ guest: name, operation: z.string().min(1).max(64), xml: z.string().max(hookXmlMax).optional() }),
      ({ agent }, { guest, operation, xml }) => agent.hook(guest, operation, xml),
    ),
    exactNames: true,
  },
  post(
    "/v1/checks/ports",
    "For doctor: this host and its peers probe each other's ports",
    { 200: "PortCheck" },
    z.strictObject({}),
    // No peer responds to an observer's calls.
    ({ agent }) => (isObserver(agent.snapshot()) ? undefined : agent.checkPorts?.()) ?? { checked_by: [], faults: [] },
  ),
  post(
    "/v1/checks/notify",
    "sends a test message to each of this host's receivers",
    { 200: "ReceiverList" },
    z.strictObject({}),
    async ({ agent }) => envelope("ReceiverList", agent.snapshot().self, (await agent.testNotifications?.()) ?? []),
  ),
  post(
    "/v1/failures",
    "records a failure outside Berth, such as that of a backup, as an incident",
    { 200: "FailureRecorded" },
    z.strictObject({ text: z.string().trim().min(1).max(16_384) }),
    ({ agent }, { text }) => {
      agent.reportFailure?.(text.replace(/\p{Cc}+/gu, " ").slice(0, 300));
      return { recorded: true as const };
    },
  ),
  post(
    "/v1/checks/migration-socket",
    "For doctor: connects to its test domain",
    { 200: "MigrationSocketCheck" },
    z.strictObject({}),
    async () => {
      const { checkMigrationSocket } = await import("../migration/link/socket-check.ts");
      return { problem: (await checkMigrationSocket()) ?? null };
    },
  ),
  post(
    "/v1/fence-peer",
    "DRBD's handler asks whether a resource may continue without its peer: `recorded`, `pending` or `refused`",
    { 200: "PeerFenceVerdict" },
    z.strictObject({ resource: z.string().min(1).max(256) }),
    ({ agent }, { resource }) => agent.fencePeer?.(resource) ?? { kind: "refused", why: "this host runs no guests" },
  ),
];

type Handler<Input, Of extends Body> = (context: RouteContext, input: Input) => Reply<Of>;

function get<Of extends Body>(
  path: string,
  permission: Route["permission"],
  summary: string,
  body: Of,
  view: (snapshot: AgentSnapshot, context: RouteContext) => Reply<Of>,
): Route {
  const handle = (context: RouteContext) => view(context.agent.snapshot(), context);
  return route<unknown, Of>({ method: "GET", path, permission, summary, responses: { 200: body }, handle });
}

function post<Input, Of extends Body>(
  path: string,
  summary: string,
  responses: Readonly<Record<number, Of>>,
  schema: z.ZodType<Input>,
  handle: Handler<Input, Of>,
): Route {
  return route<Input, Of>({ method: "POST", path, permission: "admin", summary, schema, responses, handle });
}

function forOperators(route: Route): Route {
  return { ...route, permission: "operator" };
}

function list<Item>(kind: string, snapshot: AgentSnapshot, items: readonly Item[]): Envelope<Item> {
  return envelope(kind, snapshot.self, items, unreachableItems(reachabilityByHost(snapshot)));
}

function describe<Kind extends DescribedKind>(kind: Kind, listKind: string) {
  return (snapshot: AgentSnapshot, { agent, name }: RouteContext): Envelope<Descriptions[Kind]> => {
    const known = nameOf(kind, name, snapshot);
    const query = { guest: kind === "guest" ? known : undefined, sinceId: 0, sinceMs: undefined, follow: false };
    const item = describeResource(kind, known, snapshot, withPeerEvents(agent.events(), query, snapshot));
    if (item === undefined)
      throw new RefusedRequest(404, "NOT_FOUND", `${snapshot.self} has no ${kind} named "${name}"`);
    return list(listKind, snapshot, [item]);
  };
}

function nameOf(kind: DescribedKind, typed: string, snapshot: AgentSnapshot): string {
  if (kind === "network")
    return knownName(
      typed,
      networkItems(snapshot).map(({ name }) => name),
    );
  const known = kind === "host" ? reachabilityByHost(snapshot).keys() : knownGuests(snapshot).keys();
  return knownName(typed, known, kind === "guest");
}

/** The whole command is logged, because some commands assert facts that Berth cannot verify. */
async function operate(
  context: RouteContext,
  typed: OperationRequest,
): Promise<ResponseBodies["Plan" | "CommandResult"]> {
  const { agent, log, response } = context;
  requireAllowed(context, typed.command);
  const request = operationOf(typed.command).isAlwaysStrict ? { ...typed, strict: true } : typed;
  const warning = strictRefusal(request, agent);
  const execute = async () => ({ ...(await agent.operate(request)), ...(warning !== undefined && { warning }) });
  if (request.dry_run === true) return execute();
  const { command, ...options } = request;
  const { kind, ...details } = command;
  const fields = { audit: true, command: kind, ...options, ...details };
  log.warn("OPERATOR_COMMAND", `operator command on the local socket: ${kind}`, fields);
  response.statusCode = 202;
  return { taken: kind, ...(await execute()) };
}

function moveRoute<Of extends Body>(call: OperatorCall, summary: string, body: Of, handle: Handler<object, Of>): Route {
  const path = `/v1/moves/HOST/${call}`;
  return { ...post<object, Of>(path, summary, { 200: body }, operatorCalls[call][0], handle), invalidStatus: 409 };
}

function queryMoves<Call extends "plan" | "listMoves">(call: Call) {
  return ({ agent, name: host }: RouteContext, body: object) => {
    authoriseCallTo(host, agent.rollout?.() ?? agent.snapshot());
    return agent.moves.call(host, call, body as never);
  };
}

function moveCommand(call: "start" | "cancel", kind: "move" | "cancel-move", summary: string): Route {
  return moveRoute(call, summary, "Acknowledgment", async ({ agent, name: host }, body) => {
    await agent.operate({ host, command: commandTable[kind].schema.parse({ ...body, kind }) });
    return {};
  });
}
