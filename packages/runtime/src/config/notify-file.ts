import { z } from "zod";
import { diskFenceWords } from "./disk-fence.ts";
import { listOf } from "./list-schema.ts";
import { isHttpUrl, splitUrls, webhookEntry, webhookFormats, webhooksMax } from "./notify.ts";

const path = z.string().regex(/^\/[^\0]*$/, "an absolute path is needed");
const addressNeeded = "a mail address such as ops@example.org or root is needed, without a display name";
const address = z.string(addressNeeded).regex(/^\w[\w.+'=%-]*(?:@[\w.-]+)?$/, addressNeeded);
const urlNeeded = "an http or https URL is needed, or { file: /absolute/path } for one that is a secret";
const plainUrl = z.string().refine(isHttpUrl, urlNeeded);
const url = z.union([plainUrl, z.strictObject({ file: path })], urlNeeded);
const format = z.enum(webhookFormats).optional();
const webhook = [plainUrl, z.strictObject({ file: path, format }), z.strictObject({ url: plainUrl, format })] as const;
const webhookNeeded = `${urlNeeded}, or { url: URL, format: ${webhookFormats.join("|")} }, or a list of these`;
const webhooks = z.union([...webhook, z.array(z.union(webhook, webhookNeeded)).min(1).max(webhooksMax)], webhookNeeded);

/**
 * Gives each URL of a string its own entry. Releases up to 0.5.0 took such a string for one URL. If the entries are
 * invalid, the string therefore stays, so that the agent still starts; it refuses to send to that string.
 */
function withOneUrlEach(given: unknown): unknown {
  const entries = [given].flat().flatMap((each): unknown[] => {
    const entry = typeof each === "string" ? { url: each } : each;
    if (typeof entry !== "object" || entry === null || !("url" in entry) || typeof entry.url !== "string")
      return [each];
    const urls = splitUrls(entry.url);
    return urls.length === 1 && isHttpUrl(entry.url) ? [each] : urls.map((url) => ({ ...entry, ...webhookEntry(url) }));
  });
  return webhooks.safeParse(entries).data ?? given;
}

export const notifySchema = z.strictObject({
  mail: listOf(address, { min: 1 }).optional(),
  mail_from: address.optional(),
  sendmail: path.optional(),
  webhook: z.preprocess(withOneUrlEach, webhooks).optional(),
  webhook_format: format,
  command: z
    .union([z.string(), z.array(z.string())], "a command, or a list of its words in quotes, is needed")
    .transform((given) => (typeof given === "string" ? diskFenceWords(given) : given))
    .refine(([program]) => program?.startsWith("/"), "the command must begin with the absolute path of a program")
    .optional(),
  heartbeat: url.optional(),
});
