import type { WebhookFormat } from "@berth/runtime/config/notify";
import type { Payload } from "./http-exchange.ts";
import { encodedWord } from "./mail.ts";
import type { Notification } from "./message.ts";

const json = (value: unknown): Payload => ({
  headers: { "content-type": "application/json" },
  body: JSON.stringify(value),
});

const entities: Readonly<Record<string, string>> = { "&": "&amp;", "<": "&lt;", ">": "&gt;" };
/** A code block keeps a timeline's columns, and turns off the markup that names may contain. */
const codeBlock = (text: string) => `\`\`\`\n${text.replaceAll("`", "'")}\`\`\``;
const withSubject = ({ subject, text }: Notification) => `${subject}\n\n${text}`;

export const webhookPayloads: Readonly<Record<WebhookFormat, (message: Notification) => Payload>> = {
  json,
  // Slack splits a longer text into several messages, which would break the code block.
  slack: (message) =>
    json({
      text: fitted(withSubject(message), 4_000, (text) =>
        codeBlock(text).replace(/[&<>]/g, (sign) => entities[sign] ?? ""),
      ),
    }),
  discord: (message) =>
    json({ content: fitted(withSubject(message), 2_000, codeBlock), allowed_mentions: { parse: [] } }),
  // Teams allows 28 kB for the whole message, and counts two bytes for each character.
  teams: (message) => ({
    ...json(null),
    body: fitted(message.text, 13_000, (text) => adaptiveCard({ ...message, text })),
  }),
  ntfy: ({ subject, text, level }) => ({
    headers: {
      "content-type": "text/plain; charset=utf-8",
      title: /^[ -~]*$/.test(subject) && !subject.includes("=?") ? subject : encodedWord(subject),
      priority: level === "alarm" ? "high" : "default",
    },
    body: fitted(text, 4_095, (same) => same),
  }),
  gotify: ({ subject, text, level }) => json({ title: subject, message: text, priority: level === "alarm" ? 8 : 4 }),
};

/** Without `wait=true`, Discord also reports success for a message that it has not saved. */
export function webhookUrl(url: URL, format: WebhookFormat): URL {
  if (format !== "discord" || url.searchParams.has("wait")) return url;
  return Object.assign(new URL(url), { search: `${url.search}${url.search === "" ? "" : "&"}wait=true` });
}

/** Unlike a TextBlock, a TextRun is not read as Markdown. */
function adaptiveCard({ subject, text, level }: Notification): string {
  const block = (run: object) => ({ type: "RichTextBlock", spacing: "Small", inlines: [{ type: "TextRun", ...run }] });
  const body = [
    block({ text: subject, weight: "Bolder", color: level === "alarm" ? "Attention" : "Default" }),
    ...text.split("\n").flatMap((line) => (line === "" ? [] : block({ text: line }))),
  ];
  const content = { type: "AdaptiveCard", version: "1.4", msteams: { width: "Full" }, body };
  return JSON.stringify({
    type: "message",
    attachments: [{ contentType: "application/vnd.microsoft.card.adaptive", content }],
  });
}

/** Shortens the text before it is escaped, so that no escape sequence or character is cut in two. */
function fitted(text: string, bytesMax: number, render: (text: string) => string): string {
  const characters = [...text];
  let rendered = render(text);
  for (let kept = Math.min(characters.length, bytesMax); kept > 0 && Buffer.byteLength(rendered) > bytesMax; ) {
    kept = Math.floor(0.95 * kept);
    rendered = render(
      `${characters.slice(0, kept).join("")}…\n\n\`berth status\` and \`berth events --incidents\` show the rest.\n`,
    );
  }
  return rendered;
}
