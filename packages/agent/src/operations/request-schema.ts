import * as z from "zod";
import type { OperationRequest } from "./check-request.ts";
import { commandTable } from "./command-table.ts";
import { name, type Operation, text } from "./operation.ts";

const options = { strict: z.boolean().optional(), dry_run: z.boolean().optional() };
const operations: readonly Operation[] = Object.values(commandTable);

function anyCommand(schemas: readonly z.ZodObject[]) {
  return z.discriminatedUnion("kind", schemas as [z.ZodObject, ...z.ZodObject[]]);
}

export const operateBody = anyCommand(
  operations.map(({ schema }) => z.strictObject({ operator: text.optional(), ...schema.shape, ...options })),
).transform(({ strict, dry_run, ...command }) => ({ command, strict, dry_run }) as OperationRequest);

export const ordersBody = z
  .strictObject({
    host: name,
    operator: text,
    command: anyCommand(operations.filter(({ access }) => access === "remote").map(({ schema }) => schema)),
    ...options,
  })
  .transform((body) => body as OperationRequest);
