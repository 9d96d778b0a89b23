/** What the guests of a pool need from libvirt. */
import type { StorageUser } from "@berth/storage";
import { connect } from "node-libvirt";

/** The secret is not private, because a failover needs the key to break the old host's lock. */
export async function defineCephSecret(uri: string, uuid: string, key: Uint8Array): Promise<void> {
  await using connection = await connect(uri);
  const xml = `<secret><uuid>${uuid}</uuid><usage type='ceph'><name>berth-${uuid}</name></usage></secret>`;
  await connection.secrets.setValue(await connection.secrets.define(xml), key, {});
}

export async function readQemuUser(uri: string): Promise<StorageUser | undefined> {
  await using connection = await connect(uri, { readOnly: true });
  const [, uid, gid] = /<baselabel type='\w+'>\+(\d+):\+(\d+)</.exec(await connection.host.capabilities()) ?? [];
  return uid === undefined ? undefined : { uid: Number(uid), gid: Number(gid) };
}
