import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import type { Notification } from "./message.ts";

/** Formats a message for `sendmail`. The configuration has validated the addresses. */
export function mailText({ subject, text, at }: Notification, to: readonly string[], from: string | undefined): string {
  // RFC 5322 limits a line to 998 bytes, and not every server accepts more than ASCII.
  const isPlain = text.split("\n").every((line) => /^[ -~]{0,998}$/.test(line));
  return [
    ...(from === undefined ? [] : [`From: ${from}`]),
    `To: ${to.join(",\n ")}`,
    `Subject: ${headerText(subject)}`,
    `Date: ${new Date(at).toUTCString().replace("GMT", "+0000")}`,
    `Message-ID: <${randomUUID()}@${from?.split("@")[1] ?? hostname()}>`,
    "Auto-Submitted: auto-generated",
    "MIME-Version: 1.0",
    "Content-Type: text/plain; charset=utf-8",
    `Content-Transfer-Encoding: ${isPlain ? "7bit" : "base64"}`,
    "",
    isPlain ? text : base64(text).replace(/.{1,76}/g, "$&\n"),
  ].join("\n");
}

/** RFC 2047. Nine characters of any size fit on a line, and text that looks like an encoded word is encoded too. */
function headerText(text: string): string {
  if (/^[ -~]*$/.test(text) && !text.includes("=?")) return text;
  return (text.match(/.{1,9}/gsu) ?? []).map(encodedWord).join("\n ");
}

export function encodedWord(text: string): string {
  return `=?utf-8?B?${base64(text)}?=`;
}

function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}
