/** Connections to libvirt on which definitions have their cloud-init secrets, although libvirt has only references. */
import { type Connection, type ConnectOptions, connect as connectPlainly, type Domain } from "node-libvirt";
import { concealSecrets, revealSecrets } from "./seed-secrets.ts";

export async function connect(uri: string, options?: ConnectOptions): Promise<Connection> {
  const connection = await connectPlainly(uri, options);
  const { domains, snapshots, checkpoints, migration } = connection;
  return Object.assign(connection, {
    domains: {
      ...domains,
      xml: async (...args) => revealSecrets(await domains.xml(...args)),
      define: async (xml, ...rest) => domains.define(await concealSecrets(xml), ...rest),
      setMetadata: async (domain, kind, value, prefix, ...rest) =>
        domains.setMetadata(domain, kind, value && withoutPrefix(await concealSecrets(value), prefix), prefix, ...rest),
    },
    snapshots: {
      ...snapshots,
      xml: async (...args) => revealSecrets(await snapshots.xml(...args)),
      create: (domain, xml, ...rest) =>
        inSnapshotTurn(domain, async () => snapshots.create(domain, await concealSecrets(xml), ...rest)),
      revert: (snapshot, ...rest) => inSnapshotTurn(snapshot.domain, () => snapshots.revert(snapshot, ...rest)),
      delete: (snapshot, ...rest) => inSnapshotTurn(snapshot.domain, () => snapshots.delete(snapshot, ...rest)),
    },
    checkpoints: {
      ...checkpoints,
      xml: async (...args) => revealSecrets(await checkpoints.xml(...args)),
      create: async (domain, xml, ...rest) => checkpoints.create(domain, await concealSecrets(xml), ...rest),
    },
    migration: {
      ...migration,
      begin: async (...args) => {
        const { xml, cookie } = await migration.begin(...args);
        return { xml: revealSecrets(xml), cookie };
      },
      prepare: async (parameters, ...rest) => {
        const concealed = parameters.map(
          async ([name, value]) => [name, typeof value === "string" ? await concealSecrets(value) : value] as const,
        );
        return migration.prepare(await Promise.all(concealed), ...rest);
      },
    },
  } satisfies Partial<Connection>);
}

/** libvirt adds the prefix to a metadata element itself, and fails if the element declares it already. */
export function withoutPrefix(xml: string, prefix: string | null | undefined): string {
  const name = prefix?.replaceAll(".", "\\.");
  if (name === undefined || new RegExp(`\\s${name}:[\\w.-]+=`).test(xml)) return xml;
  return xml.replace(new RegExp(`(?<=</?)${name}:| xmlns:${name}=(["']).*?\\1`, "g"), "");
}

const snapshotTurns = new Map<string, Promise<unknown>>();

/** Changes a domain's snapshots one call at a time, because redefining one that was just deleted would bring it back. */
export async function inSnapshotTurn<Result>({ uuid }: Domain, change: () => Promise<Result>): Promise<Result> {
  const turn = (snapshotTurns.get(uuid) ?? Promise.resolve()).then(change, change);
  snapshotTurns.set(uuid, turn);
  try {
    return await turn;
  } finally {
    if (snapshotTurns.get(uuid) === turn) snapshotTurns.delete(uuid);
  }
}
