import { z } from "zod";
import { diskFenceWords } from "./disk-fence.ts";
import { isHttpUrl, webhookFormats } from "./notify.ts";

const path = z.string().regex(/^\/[^\0]*$/, "an absolute path is needed");
const addressNeeded = "a mail address such as ops@example.org or root is needed, without a display name";
const address = z.string().regex(/^\w[\w.+'=%-]*(?:@[\w.-]+)?$/, addressNeeded);
const urlNeeded = "an http or https URL is needed, or { file: /absolute/path } for one that is a secret";
const plainUrl = z.string().refine(isHttpUrl, urlNeeded);
const url = z.union([plainUrl, z.strictObject({ file: path })], urlNeeded);
const format = z.enum(webhookFormats).optional();
const webhook = [plainUrl, z.strictObject({ file: path, format }), z.strictObject({ url: plainUrl, format })] as const;
const webhookNeeded = `${urlNeeded}, or { url: URL, format: ${webhookFormats.join("|")} }, or a list of these`;
/** Hosts tell each other of at most 16 receivers. */
const webhooksMax = 12;

export const notifySchema = z.strictObject({
  mail: z
    .union([address, z.array(address).min(1)], addressNeeded)
    .transform((given) => [given].flat())
    .optional(),
  mail_from: address.optional(),
  sendmail: path.optional(),
  webhook: z
    .union([...webhook, z.array(z.union(webhook, webhookNeeded)).min(1).max(webhooksMax)], webhookNeeded)
    .optional(),
  webhook_format: format,
  command: z
    .union([z.string(), z.array(z.string())], "a command, or a list of its words in quotes, is needed")
    .transform((given) => (typeof given === "string" ? diskFenceWords(given) : given))
    .refine(([program]) => program?.startsWith("/"), "the command must begin with the absolute path of a program")
    .optional(),
  heartbeat: url.optional(),
});
