import { hash, randomBytes } from "node:crypto";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { isSignedBy, signText } from "@berth/fleet/membership/fleet-key";
import { fleetKeyOf } from "@berth/fleet/membership/fleet-ledger";
import type { MemberDocument } from "@berth/p2p/member-document";
import { type FleetSetting, readFleetSettings } from "@berth/runtime/config/fleet-settings";

/** @param value null removes the setting @throws AgentError NOT_AUTHORISED without the fleet key */
export function signSetting(stateDir: string, key: string, value: unknown, secretText?: string): FleetSetting {
  const known = readFleetSettings(stateDir).find((each) => each.key === key);
  const secret = secretText === undefined ? undefined : { salt: randomBytes(16).toString("hex"), text: secretText };
  const serial = Math.max(Date.now(), (known?.serial ?? 0) + 1);
  const setting = {
    version: 1,
    key,
    serial,
    value: JSON.stringify(value),
    ...(secret && { secret, secretDigest: digestOf(secret) }),
  } as const;
  return withSignature(setting, stateDir, openFleetHome(stateDir).members);
}

export function withSignature(
  setting: Omit<FleetSetting, "signature">,
  stateDir: string,
  members: MemberDocument,
): FleetSetting {
  return { ...setting, signature: signText(signedText(setting), fleetKeyOf(stateDir, members)) };
}

export function isAuthentic(setting: FleetSetting, { fleetKey }: Pick<MemberDocument, "fleetKey">): boolean {
  const { secret, secretDigest, signature } = setting;
  return (
    (secret === undefined || digestOf(secret) === secretDigest) && isSignedBy(signedText(setting), signature, fleetKey)
  );
}

function signedText({ version, key, serial, value, secretDigest = "" }: Omit<FleetSetting, "signature">): string {
  return JSON.stringify(["berth fleet setting", version, key, serial, value, secretDigest]);
}

function digestOf({ salt, text }: NonNullable<FleetSetting["secret"]>): string {
  return hash("sha256", JSON.stringify([salt, text]));
}
