/** What a guest command needs before it can be planned: a right, and its turn at the guest. */

/** `socket`: access to the socket is enough. `root`: the request needs root's token. `policy`: it also needs a signer. */
export type Right = "socket" | "root" | "policy";

const rights = {
  new: "policy",
  set: "policy",
  attach: "policy",
  detach: "policy",
  clone: "policy",
  delete: "policy",
  "delete-volume": "root",
  "create-snapshot": "socket",
  "revert-snapshot": "socket",
  "delete-snapshot": "socket",
  "repair-replicas": "socket",
} satisfies Record<string, Right>;

export function neededRight({ kind }: { readonly kind: keyof typeof rights }): Right {
  return rights[kind];
}

type Command =
  | { readonly kind: "set"; readonly pool?: unknown; readonly disks?: readonly unknown[] | undefined }
  | { readonly kind: "attach"; readonly device: { readonly kind: string } }
  | { readonly kind: "delete"; readonly disks?: boolean | undefined }
  | { readonly kind: Exclude<keyof typeof rights, "set" | "attach" | "delete"> };

/** Whether the command changes only the promise of an existing guest, so that the CLI waits for the guest's job. */
export function waitsForOtherJobs(command: Command): boolean {
  switch (command.kind) {
    case "set":
      return (command.pool ?? command.disks?.[0]) === undefined;
    case "attach":
      return command.device.kind !== "disk";
    case "detach":
      return true;
    case "delete":
      return command.disks !== true;
    default:
      return false;
  }
}
