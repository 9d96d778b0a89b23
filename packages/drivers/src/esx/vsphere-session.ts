/** A session with the vSphere Web Services API. It logs in again when it has expired, as it does after half an hour without a call. */
import { setTimeout as delay } from "node:timers/promises";
import {
  attributeOf,
  childNamed,
  childrenNamed,
  elementsOf,
  newElement,
  parseXmlWithPlaces,
  textOf,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import { readLogin } from "./login-file.ts";
import { faultOfAnswer, faultOfTask, VsphereFault } from "./vsphere-faults.ts";
import type { VsphereTarget } from "./vsphere-target.ts";
import { VsphereTransport } from "./vsphere-transport.ts";

export interface ManagedObject {
  readonly type: string;
  readonly id: string;
}

/** What the server says of itself, by its API's names: `rootFolder`, `propertyCollector`. */
export type ServiceContent = Readonly<Record<string, ManagedObject>>;

/** Properties of one object, by path such as `config.uuid`. */
export interface ObjectProperties {
  readonly object: ManagedObject;
  readonly properties: ReadonlyMap<string, XmlElement>;
}

/** Poll intervals for a task: short tasks finish promptly, long ones cost little. */
const taskPollsMs = [20, 50, 100, 200, 500, 1000] as const;

export class VsphereSession {
  readonly target: VsphereTarget;
  readonly #transport: VsphereTransport;
  #cookie: string | undefined;
  #login: Promise<void> | undefined;
  #content: ServiceContent = {};
  readonly #views = new Map<string, Promise<ManagedObject>>();
  #alive = true;
  isVcenter = false;

  private constructor(target: VsphereTarget) {
    this.target = target;
    this.#transport = new VsphereTransport(target);
  }

  /** @throws AgentError HYPERVISOR_UNREACHABLE with what to do */
  static async open(target: VsphereTarget): Promise<VsphereSession> {
    const session = new VsphereSession(target);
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

  /** One of the managers that every server has. @throws AgentError OPERATION_FAILED where this one has none */
  service(name: string): ManagedObject {
    const found = this.#content[name];
    if (found === undefined) throw new AgentError("OPERATION_FAILED", `${this.target.host} has no ${name}`);
    return found;
  }

  /** @throws VsphereFault; AgentError HYPERVISOR_LOST */
  async call(method: string, on: ManagedObject, parameters: readonly XmlElement[] = []): Promise<XmlElement> {
    return this.#loggedIn(() => this.#send(method, on, parameters));
  }

  /** Begins a task and waits for its end. @returns what it made, where it made something */
  async task(
    method: string,
    on: ManagedObject,
    parameters: readonly XmlElement[] = [],
  ): Promise<XmlElement | undefined> {
    const begun = await this.call(method, on, parameters);
    const task = objectIn(childNamed(begun, "returnval") ?? begun);
    for (let poll = 0; ; poll += 1) {
      const [found] = await this.retrieve([task], "Task", ["info.state", "info.error", "info.result"]);
      const state = textOf(found?.properties.get("info.state") ?? newElement("none"));
      if (state === "success") return found?.properties.get("info.result");
      const error = found?.properties.get("info.error");
      if (state === "error") throw error === undefined ? new VsphereFault(method, "") : faultOfTask(error);
      await delay(taskPollsMs[Math.min(poll, taskPollsMs.length - 1)]);
    }
  }

  /** Properties of objects that are known. One that is gone is a fault. */
  async retrieve(objects: readonly ManagedObject[], type: string, paths: readonly string[]) {
    if (objects.length === 0) return [];
    const sets = objects.map((object) => newElement("objectSet", {}, [reference("obj", object)]));
    return this.#loggedIn(() => this.#retrieve(type, paths, sets));
  }

  /** Properties of all objects of a type, wherever they are below a folder. */
  async retrieveAll(type: string, paths: readonly string[], below = this.service("rootFolder")) {
    const read = async () => this.#retrieve(type, paths, [throughView(await this.#viewOf(type, below))]);
    return this.#loggedIn(async () => {
      try {
        return await read();
      } catch (error) {
        if (!(error instanceof VsphereFault) || error.fault !== "ManagedObjectNotFound") throw error;
        // The view expired with its session, or a guest was deleted during the query.
        this.#views.clear();
        return read();
      }
    });
  }

  /** Does it once more where the server has forgotten the login. */
  async #loggedIn<Result>(work: () => Promise<Result>): Promise<Result> {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof VsphereFault) || error.fault !== "NotAuthenticated") throw error;
      this.#login ??= this.#logIn().finally(() => {
        this.#login = undefined;
      });
      await this.#login;
      return work();
    }
  }

  /** The server keeps such a list up to date for as long as the login lasts. */
  #viewOf(type: string, below: ManagedObject): Promise<ManagedObject> {
    const key = `${type} ${below.id}`;
    const known = this.#views.get(key);
    if (known !== undefined) return known;
    const made = this.#makeView(type, below);
    this.#views.set(key, made);
    made.catch(() => this.#views.delete(key));
    return made;
  }

  async #makeView(type: string, below: ManagedObject): Promise<ManagedObject> {
    const made = await this.#send("CreateContainerView", this.service("viewManager"), [
      reference("container", below),
      newElement("type", {}, [type]),
      newElement("recursive", {}, ["true"]),
    ]);
    return objectIn(childNamed(made, "returnval") ?? made);
  }

  async close(): Promise<void> {
    if (!this.#alive) return;
    // A session that is left behind counts against the server's limit until it times out.
    await this.#send("Logout", this.service("sessionManager"), []).catch(() => undefined);
    this.#alive = false;
    this.#transport.close();
  }

  async #logIn(): Promise<void> {
    this.#cookie = undefined;
    this.#views.clear();
    const answer = await this.#send("RetrieveServiceContent", { type: "ServiceInstance", id: "ServiceInstance" }, []);
    const content = childNamed(answer, "returnval") ?? answer;
    this.#content = Object.fromEntries(
      elementsOf(content).flatMap((part) =>
        attributeOf(part, "type") === undefined ? [] : [[part.name, objectIn(part)]],
      ),
    );
    const about = childNamed(content, "about") ?? content;
    this.isVcenter = textOf(childNamed(about, "apiType") ?? newElement("none")) === "VirtualCenter";
    const { user, password } = readLogin(this.target.loginFile);
    await this.#send("Login", this.service("sessionManager"), [
      newElement("userName", {}, [user]),
      newElement("password", {}, [password]),
    ]);
  }

  /** In pages, for an answer about thousands of guests is too large for one. */
  async #retrieve(type: string, paths: readonly string[], objects: readonly XmlElement[]): Promise<ObjectProperties[]> {
    const collector = this.service("propertyCollector");
    const properties = newElement("propSet", {}, [
      newElement("type", {}, [type]),
      ...paths.map((path) => newElement("pathSet", {}, [path])),
    ]);
    const options = newElement("options", {}, [newElement("maxObjects", {}, [String(pageObjects)])]);
    let answer = await this.#send("RetrievePropertiesEx", collector, [
      newElement("specSet", {}, [properties, ...objects]),
      options,
    ]);
    const found: ObjectProperties[] = [];
    for (;;) {
      const page = childNamed(answer, "returnval");
      if (page === undefined) return found;
      found.push(...childrenNamed(page, "objects").map(propertiesIn));
      const token = childNamed(page, "token");
      if (token === undefined) return found;
      answer = await this.#send("ContinueRetrievePropertiesEx", collector, [newElement("token", {}, [textOf(token)])]);
    }
  }

  async #send(method: string, on: ManagedObject, parameters: readonly XmlElement[]): Promise<XmlElement> {
    const call = newElement(method, { xmlns: "urn:vim25" }, [reference("_this", on), ...parameters]);
    const envelope = newElement("soapenv:Envelope", namespaces, [newElement("soapenv:Body", {}, [call])]);
    const answer = await this.#transport.post(writeXml(envelope), this.#cookie).catch((error: unknown) => {
      this.#alive = false;
      throw error;
    });
    this.#cookie = answer.cookie ?? this.#cookie;
    const parse = parseXmlWithPlaces(answer.text);
    const body = parse.ok ? elementsOf(parse.root).find(({ name }) => localName(name) === "Body") : undefined;
    const [content] = body === undefined ? [] : elementsOf(body);
    if (content === undefined) {
      const why = parse.ok ? "no answer in it" : parse.problem.message;
      throw new AgentError(
        "HYPERVISOR_LOST",
        `${this.target.host} does not speak vSphere's API (HTTP ${answer.status}): ${why}`,
      );
    }
    if (localName(content.name) === "Fault") throw faultOfAnswer(content);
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

/** All objects in a list that the server keeps, and not the list itself. */
function throughView(view: ManagedObject): XmlElement {
  const traversal = newElement("selectSet", { "xsi:type": "TraversalSpec" }, [
    newElement("type", {}, ["ContainerView"]),
    newElement("path", {}, ["view"]),
    newElement("skip", {}, ["false"]),
  ]);
  return newElement("objectSet", {}, [reference("obj", view), newElement("skip", {}, ["true"]), traversal]);
}

export function reference(name: string, { type, id }: ManagedObject): XmlElement {
  return newElement(name, { type }, [id]);
}

export function objectIn(element: XmlElement): ManagedObject {
  return { type: attributeOf(element, "type") ?? "", id: textOf(element) };
}

function propertiesIn(found: XmlElement): ObjectProperties {
  const values = childrenNamed(found, "propSet").map((property) => {
    return [textOf(childNamed(property, "name") ?? property), childNamed(property, "val") ?? property] as const;
  });
  return { object: objectIn(childNamed(found, "obj") ?? found), properties: new Map(values) };
}

export function textIn(element: XmlElement, name: string): string {
  const child = childNamed(element, name);
  return child === undefined ? "" : textOf(child);
}
