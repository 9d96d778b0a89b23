/**
 * Reads user data by cloud-init's rules (its `user_data.py` and `handlers`). cloud-init ignores what it cannot read,
 * and nobody could then log in to find out why.
 */
import { isUtf8 } from "node:buffer";
import { gunzipSync } from "node:zlib";
import { parseDocument } from "yaml";

/** EC2's limit, for which most user data is written. The data travels in the policy and in every state record. */
const userDataBytesMax = 16 * 1024;
const unpackedBytesMax = 4 * 1024 ** 2;
const nestingMax = 8;

/** The message is a predicate for "the user data", and never quotes it. */
export class UserDataError extends Error {
  readonly remedy: string;

  constructor(message: string, remedy: string) {
    super(message);
    this.remedy = remedy;
  }
}

export interface UserDataFacts {
  /** Whether it has settings that apply to the image's default user. */
  readonly needsDefaultUser: boolean;
  /** Whether the guest downloads further parts, which cannot be checked here. */
  readonly hasIncludes: boolean;
}

interface Part {
  readonly type: string;
  readonly text: string;
}

/** @param hasLogin whether Berth also creates a login @throws UserDataError */
export function inspectUserData(bytes: Buffer, hasLogin: boolean): UserDataFacts {
  if (bytes.length > userDataBytesMax)
    throw new UserDataError("is larger than 16 KiB", "Compress it with gzip, or let it download the rest.");
  const plain = unpacked(bytes);
  if (!isUtf8(plain)) throw new UserDataError("is not UTF-8", "Save it as UTF-8.");
  const text = plain.toString();
  const isMime = /mime-version:/i.test(plain.toString("latin1", 0, 4096));
  const parts = (isMime ? mimeParts(text, 0) : [{ type: typeOf(text) ?? "", text }]).flatMap(archivedParts);
  if (parts.every(({ type }) => type === ""))
    throw new UserDataError(
      "is in none of cloud-init's formats",
      "Begin it with the line #cloud-config or #!/bin/sh, or with MIME headers that include MIME-Version.",
    );
  const keys = parts.flatMap(keysOf);
  if (hasLogin && keys.includes("users"))
    throw new UserDataError(
      "lists users, which would replace the login from the other options",
      "Put the key or password into that list instead.",
    );
  return {
    needsDefaultUser: ["password", "chpasswd", "ssh_authorized_keys", "ssh_import_id"].some((key) =>
      keys.includes(key),
    ),
    hasIncludes: parts.some(({ type }) => type.startsWith("text/x-include")),
  };
}

/** Returns the same buffer unless it is in gzip's format. @throws UserDataError */
export function unpacked(bytes: Buffer): Buffer {
  if (bytes[0] !== 0x1f || bytes[1] !== 0x8b) return bytes;
  try {
    return gunzipSync(bytes, { maxOutputLength: unpackedBytesMax });
  } catch {
    throw new UserDataError("is damaged, or unpacks to more than 4 MiB", "Check it with `gzip -t`.");
  }
}

/** The first matching prefix decides. */
const typesByPrefix = [
  ["#cloud-config-archive", "text/cloud-config-archive"],
  ["#cloud-config-jsonp", "text/cloud-config-jsonp"],
  ["#cloud-config", "text/cloud-config"],
  ["#cloud-boothook", "text/cloud-boothook"],
  ["#include", "text/x-include-url"],
  ["#part-handler", "text/part-handler"],
  ["## template: jinja", "text/jinja2"],
  ["#!", "text/x-shellscript"],
] as const;

function typeOf(text: string): string | undefined {
  // Unlike Python, JavaScript counts a byte order mark as white space.
  const start = text.replace(/^[^\S\ufeff]+/, "").toLowerCase();
  return typesByPrefix.find(([prefix]) => start.startsWith(prefix))?.[1];
}

function mimeParts(message: string, depth: number): readonly Part[] {
  if (depth > nestingMax)
    throw new UserDataError("is nested too deeply", "Build it with `cloud-init devel make-mime`.");
  const [head = ""] = /^(?:(?:From |[!-9;-~]+:|[ \t]).*\r?\n)*(?:\r?\n)?/.exec(message) ?? [];
  const headers = head.replaceAll(/\r?\n[ \t]/g, " ");
  const body = message.slice(head.length);
  const [, stated = "text/plain", parameters = ""] = /^content-type:[ \t]*([^\s;]+)(.*)/im.exec(headers) ?? [];
  const type = stated.toLowerCase();
  if (type.startsWith("multipart/")) {
    const [, quoted, boundary = quoted] = /\bboundary\s*=\s*(?:"([^"]+)"|([^\s;]+))/i.exec(parameters) ?? [];
    if (boundary === undefined) return [];
    const [content = ""] = `\n${body}`.split(`\n--${boundary}--`);
    const delimiter = new RegExp(String.raw`\n--${boundary.replaceAll(/\W/g, "\\$&")}[ \t\r]*\n`);
    return content
      .split(delimiter)
      .slice(1)
      .flatMap((part) => mimeParts(part, depth + 1));
  }
  const text = unpacked(decodedBody(body, /^content-transfer-encoding:[ \t]*(\S+)/im.exec(headers)?.[1])).toString();
  if (/^text\/plain$|not-multipart|gzip|gunzip|compress/.test(type)) return [{ type: typeOf(text) ?? "", text }];
  return [{ type: type === "text/x-shellscript" ? (typeOf(text) ?? type) : type, text }];
}

function decodedBody(body: string, encoding = ""): Buffer {
  if (/^base64$/i.test(encoding)) return Buffer.from(body, "base64");
  if (!/^quoted-printable$/i.test(encoding)) return Buffer.from(body);
  const unescaped = body.replaceAll(/=(?:\r?\n|([\da-f]{2}))/gi, (_, hex = "") =>
    Buffer.from(hex, "hex").toString("latin1"),
  );
  return Buffer.from(unescaped, "latin1");
}

function archivedParts(part: Part): readonly Part[] {
  if (part.type !== "text/cloud-config-archive") return [part];
  const entries = parseYaml(part.text);
  if (!Array.isArray(entries)) throw new UserDataError("is an archive without a list of parts", correctIt);
  return entries.map((entry) => {
    const text = String(typeof entry === "string" ? entry : (entry?.content ?? ""));
    return { type: String(entry?.type ?? typeOf(text) ?? "text/cloud-config"), text };
  });
}

const correctIt = "Correct it; `cloud-init schema -c FILE` says more.";

/** Returns the top-level keys of the configuration that a part sets. */
function keysOf({ type, text }: Part): readonly string[] {
  const matches = (pattern: RegExp) => [...text.matchAll(pattern)].map(([, key = ""]) => key);
  if (type === "text/cloud-config-jsonp") return matches(/"path"\s*:\s*"\/(\w+)/g);
  // A template becomes YAML only in the guest, so its keys are recognized by their position.
  if (type === "text/jinja2")
    return /^#cloud-config/im.test(text) ? matches(/^(?:\{%.*?%\})?["']?(\w+)["']?[ \t]*:/gm) : [];
  if (type !== "text/cloud-config") return [];
  const settings = parseYaml(text) ?? {};
  if (typeof settings === "object" && !Array.isArray(settings)) return Object.keys(settings);
  throw new UserDataError("has a cloud-config that is not a map of settings", correctIt);
}

function parseYaml(text: string): unknown {
  const document = parseDocument(text, { version: "1.1", uniqueKeys: false, logLevel: "error" });
  const [error] = document.errors;
  if (error !== undefined)
    throw new UserDataError(`has a cloud-config whose line ${error.linePos?.[0].line} is not valid YAML`, correctIt);
  try {
    return document.toJS();
  } catch {
    throw new UserDataError("has a YAML alias that cannot be resolved", correctIt);
  }
}
