/** A vSphere session expires after 30 idle minutes, and then logs in again. */
import {
  attributeOf,
  childNamed,
  childrenNamed,
  elementsOf,
  newElement,
  parseXmlWithOffsets,
  textOf,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import { guardedLogin } from "./login-guard.ts";
import { faultOfResponse, isGone, VsphereFault } from "./vsphere-faults.ts";
import { type ManagedObject, type ObjectProperties, objectIn, propertiesIn, reference } from "./vsphere-objects.ts";
import type { VsphereTarget } from "./vsphere-target.ts";
import { VsphereTransport } from "./vsphere-transport.ts";

interface VsphereDeadlines {
  readonly requestMs: number;
  readonly queryMs: number;
  readonly taskMs: number;
  /** Timeout of tasks that write a whole disk or a guest's memory. */
  readonly bulkTaskMs: number;
}

const defaultDeadlines: VsphereDeadlines = {
  // A busy vCenter may need half of this time to list its guests.
  requestMs: 60_000,
  queryMs: 300_000,
  taskMs: 120_000,
  bulkTaskMs: 3_600_000,
};

/** The server's root objects and managers by their API names, such as `rootFolder` and `propertyCollector`. */
export type ServiceContent = Readonly<Record<string, ManagedObject>>;

export interface SessionOptions {
  /** Where a rejected login is recorded for other processes. @default only this process remembers it */
  readonly stateDir?: string;
  readonly deadlines?: Partial<VsphereDeadlines>;
}

interface QueryOptions {
  /** Also returns objects with unreadable properties (see `missing`). @default such objects fail the query */
  readonly partial?: boolean;
}

export class VsphereSession {
  readonly target: VsphereTarget;
  readonly deadlines: VsphereDeadlines;
  readonly #stateDir: string | undefined;
  readonly #transport: VsphereTransport;
  #cookie: string | undefined;
  #login: Promise<void> | undefined;
  #logins = 0;
  #content: ServiceContent = {};
  readonly #views = new Map<string, Promise<ManagedObject>>();
  #alive = true;
  isVcenter = false;

  private constructor(target: VsphereTarget, { stateDir, deadlines }: SessionOptions) {
    this.target = target;
    this.deadlines = { ...defaultDeadlines, ...deadlines };
    this.#stateDir = stateDir;
    this.#transport = new VsphereTransport(target, this.deadlines.requestMs);
  }

  /** @throws AgentError HYPERVISOR_UNREACHABLE with a remedy */
  static async open(target: VsphereTarget, options: SessionOptions = {}): Promise<VsphereSession> {
    const session = new VsphereSession(target, options);
    try {
      await session.#logIn();
      return session;
    } catch (error) {
      session.#transport.close();
      if (!(error instanceof AgentError)) throw error;
      const remedy = error.remedy ?? (error instanceof VsphereFault ? `see ${target.loginFile}` : undefined);
      throw new AgentError("HYPERVISOR_UNREACHABLE", `${target.uri}: ${error.message}`, {
        cause: error,
        ...(remedy === undefined ? {} : { remedy }),
      });
    }
  }

  get alive(): boolean {
    return this.#alive;
  }

  /** Returns one of the server's managers. @throws AgentError OPERATION_FAILED if the server lacks it */
  service(name: string): ManagedObject {
    const found = this.#content[name];
    if (found === undefined) throw new AgentError("OPERATION_FAILED", `${this.target.host} has no ${name}`);
    return found;
  }

  /** @throws VsphereFault; AgentError HYPERVISOR_LOST */
  async call(method: string, on: ManagedObject, parameters: readonly XmlElement[] = []): Promise<XmlElement> {
    return this.#withSession(() => this.#send(method, on, parameters));
  }

  /** Returns properties of the given objects. An object that no longer exists causes a fault. */
  async retrieve(objects: readonly ManagedObject[], type: string, paths: readonly string[], options?: QueryOptions) {
    if (objects.length === 0) return [];
    return checked(await this.#withSession(() => this.#retrieve(type, paths, objects.map(objectSet))), options);
  }

  async retrieveAll(
    type: string,
    paths: readonly string[],
    below = this.service("rootFolder"),
    options?: QueryOptions,
  ) {
    const read = async () => {
      const view = await this.#viewOf(type, below);
      const found = await this.#retrieve(type, paths, [throughView(view)]);
      // An expired session is reported only as a property fault. An empty result has no properties, so one is queried.
      if (found.length === 0) checked(await this.#retrieve(view.type, ["recursive"], [objectSet(view)]));
      return found.filter(({ missing }) => ![...missing.values()].some(isGone));
    };
    const found = await this.#withSession(async () => {
      try {
        return await read();
      } catch (error) {
        if (!isGone(error)) throw error;
        // The view expired with its session, or a guest was deleted during the query.
        this.#views.clear();
        return read();
      }
    });
    return checked(found, options);
  }

  /** Retries once after a new login if the session has expired. Concurrent calls share one login. */
  async #withSession<Result>(work: () => Promise<Result>): Promise<Result> {
    await this.#login;
    const logins = this.#logins;
    try {
      return await work();
    } catch (error) {
      if (!isLoggedOut(error)) throw error;
      if (!this.#alive) throw new AgentError("HYPERVISOR_LOST", `the session with ${this.target.host} is closed`);
      if (logins === this.#logins)
        this.#login ??= this.#logIn().finally(() => {
          this.#login = undefined;
        });
      await this.#login;
      return work();
    }
  }

  /** Returns a cached container view, which the server keeps up to date for the duration of the session. */
  #viewOf(type: string, below: ManagedObject): Promise<ManagedObject> {
    const key = `${type} ${below.id}`;
    const cached = this.#views.get(key);
    if (cached !== undefined) return cached;
    const created = this.#createView(type, below);
    this.#views.set(key, created);
    created.catch(() => this.#views.delete(key));
    return created;
  }

  async #createView(type: string, below: ManagedObject): Promise<ManagedObject> {
    const created = await this.#send("CreateContainerView", this.service("viewManager"), [
      reference("container", below),
      newElement("type", {}, [type]),
      newElement("recursive", {}, ["true"]),
    ]);
    return objectIn(childNamed(created, "returnval") ?? created);
  }

  async close(): Promise<void> {
    const wasAlive = this.#alive;
    this.#alive = false;
    // An abandoned session counts against the server's limit until it times out.
    if (wasAlive) await this.#send("Logout", this.service("sessionManager"), []).catch(() => undefined);
    this.#transport.close();
  }

  async #logIn(): Promise<void> {
    this.#cookie = undefined;
    const response = await this.#send("RetrieveServiceContent", { type: "ServiceInstance", id: "ServiceInstance" }, []);
    const content = childNamed(response, "returnval") ?? response;
    this.#content = Object.fromEntries(
      elementsOf(content).flatMap((part) =>
        attributeOf(part, "type") === undefined ? [] : [[part.name, objectIn(part)]],
      ),
    );
    const about = childNamed(content, "about") ?? content;
    this.isVcenter = textOf(childNamed(about, "apiType") ?? newElement("none")) === "VirtualCenter";
    await guardedLogin(this.target, this.#stateDir, ({ user, password }) =>
      this.#send("Login", this.service("sessionManager"), [
        newElement("userName", {}, [user]),
        newElement("password", {}, [password]),
      ]),
    );
    // This includes the views that other queries requested during the login, which the server refuses.
    this.#views.clear();
    this.#logins += 1;
  }

  /** Retrieves properties in pages, because thousands of guests do not fit in one response. */
  async #retrieve(type: string, paths: readonly string[], objects: readonly XmlElement[]): Promise<ObjectProperties[]> {
    const collector = this.service("propertyCollector");
    const properties = newElement("propSet", {}, [
      newElement("type", {}, [type]),
      ...paths.map((path) => newElement("pathSet", {}, [path])),
    ]);
    const options = newElement("options", {}, [newElement("maxObjects", {}, [String(pageObjects)])]);
    const until = performance.now() + this.deadlines.queryMs;
    let response = await this.#send("RetrievePropertiesEx", collector, [
      newElement("specSet", {}, [properties, ...objects]),
      options,
    ]);
    const found: ObjectProperties[] = [];
    const incomplete = () => new AgentError("HYPERVISOR_LOST", `${this.target.host} did not finish listing ${type}`);
    for (let isFirst = true; ; isFirst = false) {
      const page = childNamed(response, "returnval");
      if (page === undefined && isFirst) return found;
      if (page === undefined) throw incomplete();
      const objects = childrenNamed(page, "objects").map(propertiesIn);
      const loggedOut = objects.flatMap(({ missing }) => [...missing.values()]).find(isLoggedOut);
      if (loggedOut !== undefined) throw loggedOut;
      found.push(...objects);
      const token = childNamed(page, "token");
      if (token === undefined) return found;
      if (performance.now() >= until) throw incomplete();
      response = await this.#send("ContinueRetrievePropertiesEx", collector, [
        newElement("token", {}, [textOf(token)]),
      ]);
    }
  }

  async #send(method: string, on: ManagedObject, parameters: readonly XmlElement[]): Promise<XmlElement> {
    const call = newElement(method, { xmlns: "urn:vim25" }, [reference("_this", on), ...parameters]);
    const envelope = newElement("soapenv:Envelope", namespaces, [newElement("soapenv:Body", {}, [call])]);
    const response = await this.#transport.post(writeXml(envelope), this.#cookie).catch((error: unknown) => {
      this.#alive = false;
      throw error;
    });
    // A late response from the expired session must not replace the new session's cookie.
    if (method === "Login" || method === "RetrieveServiceContent") this.#cookie = response.cookie ?? this.#cookie;
    const parse = parseXmlWithOffsets(response.text);
    const body = parse.ok ? elementsOf(parse.root).find(({ name }) => localName(name) === "Body") : undefined;
    const [content] = body === undefined ? [] : elementsOf(body);
    if (content === undefined) {
      const why = parse.ok ? "the response is empty" : parse.problem.message;
      throw new AgentError(
        "HYPERVISOR_LOST",
        `${this.target.host} does not speak vSphere's API (HTTP ${response.status}): ${why}`,
      );
    }
    if (localName(content.name) === "Fault") throw faultOfResponse(content);
    return content;
  }
}

const pageObjects = 100;

const namespaces = {
  "xmlns:soapenv": "http://schemas.xmlsoap.org/soap/envelope/",
  "xmlns:xsd": "http://www.w3.org/2001/XMLSchema",
  "xmlns:xsi": "http://www.w3.org/2001/XMLSchema-instance",
};

const localName = (name: string) => name.slice(name.indexOf(":") + 1);

function throughView(view: ManagedObject): XmlElement {
  const traversal = newElement("selectSet", { "xsi:type": "TraversalSpec" }, [
    newElement("type", {}, ["ContainerView"]),
    newElement("path", {}, ["view"]),
    newElement("skip", {}, ["false"]),
  ]);
  return newElement("objectSet", {}, [reference("obj", view), newElement("skip", {}, ["true"]), traversal]);
}

const objectSet = (object: ManagedObject) => newElement("objectSet", {}, [reference("obj", object)]);

const isLoggedOut = (error: unknown) => error instanceof VsphereFault && error.fault === "NotAuthenticated";

function checked(found: ObjectProperties[], { partial = false }: QueryOptions = {}): ObjectProperties[] {
  const [fault] = partial ? [] : found.flatMap(({ missing }) => [...missing.values()]);
  if (fault !== undefined) throw fault;
  return found;
}
