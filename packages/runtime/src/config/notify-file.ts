import { z } from "zod";
import { diskFenceWords } from "./disk-fence.ts";
import { isHttpUrl } from "./notify.ts";

const path = z.string().regex(/^\/[^\0]*$/, "an absolute path is needed");
const addressNeeded = "a mail address such as ops@example.org or root is needed, without a display name";
const address = z.string().regex(/^\w[\w.+'=%-]*(?:@[\w.-]+)?$/, addressNeeded);
const urlNeeded = "an http or https URL is needed, or { file: /absolute/path } for one that is a secret";
const url = z.union([z.string().refine(isHttpUrl, urlNeeded), z.strictObject({ file: path })], urlNeeded);

export const notifySchema = z.strictObject({
  mail: z
    .union([address, z.array(address).min(1)], addressNeeded)
    .transform((given) => [given].flat())
    .optional(),
  mail_from: address.optional(),
  sendmail: path.optional(),
  webhook: url.optional(),
  command: z
    .union([z.string(), z.array(z.string())], "a command, or a list of its words in quotes, is needed")
    .transform((given) => (typeof given === "string" ? diskFenceWords(given) : given))
    .refine(([program]) => program?.startsWith("/"), "the command must begin with the absolute path of a program")
    .optional(),
  heartbeat: url.optional(),
});
