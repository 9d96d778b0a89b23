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
