import type { GuestId, HostId } from "@berth/claims";
import type { GuestCall, GuestRequest, GuestResponse } from "../guests/guest-calls.ts";
import type { InspectionCall, InspectionRequest, InspectionResponse } from "../guests/inspection-calls.ts";
import type { OperationRequest, Plan } from "../operations/check-request.ts";
import type { DetailsItem } from "../operations/fleet-details.ts";
import type { PolicySigning } from "../operations/policy-signing.ts";
import type { AgentSnapshot, RolloutSnapshot } from "../status/agent-snapshot.ts";
import type { ClaimItem, GuestItem, HostItem } from "../status/items/status-items.ts";
import type { BackupStore } from "./backups/backup-store.ts";

export type BackupAccess = Pick<
  BackupStore,
  | "directory"
  | "catalogOf"
  | "choice"
  | "guest"
  | "idOf"
  | "formerGuest"
  | "returningXml"
  | "userOfDisks"
  | "hasEarlierGuest"
  | "recordOf"
  | "isUnrecorded"
  | "nameOf"
  | "isOwnKey"
  | "lend"
  | "formerState"
>;

/** What guest commands need of an agent. The API offers all but `inspect`, so the CLI can use the same queries. */
export interface FleetAccess {
  /** Only the agent itself has this. */
  readonly backups?: BackupAccess;
  snapshot(): Promise<AgentSnapshot>;
  rollout(): Promise<RolloutSnapshot>;
  hosts(): Promise<readonly HostItem[]>;
  guests(): Promise<readonly GuestItem[]>;
  claims(): Promise<readonly ClaimItem[]>;
  details(guest: GuestId): Promise<readonly DetailsItem[]>;
  guestCall<Name extends GuestCall>(
    host: HostId,
    call: Name,
    request: GuestRequest<Name>,
  ): Promise<GuestResponse<Name>>;
  /** Rejects if the host cannot be asked. */
  inspect<Name extends InspectionCall>(
    host: HostId,
    call: Name,
    request: InspectionRequest<Name>,
  ): Promise<InspectionResponse<Name>>;
  operate(request: OperationRequest): Promise<Plan>;
  signPolicy: PolicySigning["request"];
}
