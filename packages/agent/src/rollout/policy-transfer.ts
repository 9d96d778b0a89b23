/**
 * Sends pushed policies. A large one is offered with an empty part, and the receiver then requests one part after
 * another, so that no send queue overflows. After a loss, the next offer of any peer continues the transfer.
 */
import type { HostId } from "@berth/claims";
import type { NoticeChannel } from "@berth/p2p/agent-notice";
import { canonicalJson } from "@berth/p2p/canonical-json";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import { policyDocumentSchema, smallBundleCharsMax } from "@berth/p2p/schemas/policy-schema";
import type { NoticeHandlers, NoticeOf } from "../core/service.ts";

const partChars = 200_000;
/** Other offers are ignored for this long after a part has arrived. */
const stalledMs = 3_000;

interface TransferPorts {
  readonly network: Pick<NoticeChannel, "sendNotice">;
  /** The document with this signature, if this host distributes it. */
  find(mark: string): PolicyDocument | undefined;
  onDocument(from: HostId, document: PolicyDocument): void;
}

export class PolicyTransfer {
  readonly handlers: NoticeHandlers = {
    policy: (from, { document }) => this.#ports.onDocument(from, document),
    "policy-part": (from, part) => this.#onPart(from, part),
    "policy-part-want": (from, { mark, offset }) => this.#sendPart(from, this.#ports.find(mark), offset, partChars),
  };
  readonly #ports: TransferPorts;
  readonly #texts = new WeakMap<PolicyDocument, string>();
  #incoming: { readonly mark: string; readonly text: string; readonly atMs: number } | undefined;

  constructor(ports: TransferPorts) {
    this.#ports = ports;
  }

  send(to: HostId, document: PolicyDocument): void {
    if (document.bundle.length > smallBundleCharsMax) this.#sendPart(to, document, 0, 0);
    else this.#ports.network.sendNotice(to, { kind: "policy", document });
  }

  #sendPart(to: HostId, document: PolicyDocument | undefined, offset: number, length: number): void {
    if (document === undefined) return;
    const whole = this.#texts.get(document) ?? canonicalJson(document);
    this.#texts.set(document, whole);
    const part = { mark: document.signature, offset, total: whole.length, text: whole.slice(offset, offset + length) };
    this.#ports.network.sendNotice(to, { kind: "policy-part", version: 1, ...part });
  }

  #onPart(from: HostId, { mark, offset, total, text: part }: NoticeOf<"policy-part">): void {
    const [incoming, atMs] = [this.#incoming, performance.now()];
    const before = incoming?.mark === mark ? incoming.text : undefined;
    const isIdle = incoming === undefined || atMs - incoming.atMs > stalledMs;
    if (this.#ports.find(mark) !== undefined || (part === "" ? !isIdle : before?.length !== offset)) return;
    const text = (before ?? "") + part;
    if (text.length < total) {
      this.#incoming = { mark, text, atMs };
      this.#ports.network.sendNotice(from, { kind: "policy-part-want", version: 1, mark, offset: text.length });
      return;
    }
    this.#incoming = undefined;
    const document = parseDocument(text);
    if (document !== undefined) this.#ports.onDocument(from, document);
  }
}

function parseDocument(text: string): PolicyDocument | undefined {
  try {
    return policyDocumentSchema.parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}
