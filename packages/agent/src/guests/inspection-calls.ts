/**
 * The calls with which an agent checks a guest command on the hosts. They open paths, so the API offers them only as
 * part of a command that it has authorized. Hosts without the feature `inspections` lack them.
 */
import { guestId as guest } from "@berth/p2p/schemas/common-schema";
import { type ImageVerdict, imageUses } from "@berth/storage";
import { z } from "zod";
import { declareCalls, hostCallDefaults, type RequestOf, type ResponseOf } from "../core/call-table.ts";

const text = z.string();

const imageVerdict: z.ZodType<ImageVerdict> = z.discriminatedUnion("is", [
  z.object({ is: z.literal("usable"), format: text, bytes: z.number(), isVerified: z.boolean() }),
  z.object({ is: z.literal("refused"), problem: text, remedy: text }),
  z.object({ is: z.literal("unreadable"), why: text }),
]);

/** A bridge or a virtual network. */
const link = z.object({ kind: z.enum(["bridge", "network"]), name: text });

const linkFacts = z.object({
  /** `unfiltered`: libvirt would accept the VLAN, but the bridge would ignore it. */
  vlans: z.enum(["tagged", "unsupported", "unfiltered"]),
  /** The host's own addresses on the link, each with its prefix length. */
  addresses: z.array(text).readonly(),
  /** The addresses that libvirt's DHCP server gives out. A reservation is a range of one address. */
  dhcp: z.array(z.object({ start: text, end: text })).readonly(),
});

export const inspectionCalls = declareCalls(hostCallDefaults, {
  inspectImage: [
    z.object({ path: text.startsWith("/"), use: z.enum(imageUses), format: text.optional() }),
    imageVerdict,
    { timeoutMs: 55_000 },
  ],
  /** Checks a directory for a new image, and that image's `base`. */
  inspectDirectory: [
    z.object({ path: text.startsWith("/"), base: text.startsWith("/").optional() }),
    z.object({ isShared: z.boolean(), hasDirectIo: z.boolean() }),
    { timeoutMs: 15_000 },
  ],
  /** `facts` is absent if the host lacks the link. */
  inspectLink: [link, z.object({ facts: linkFacts.optional() }), { timeoutMs: 20_000 }],
  /** Says why a job must not shut down a guest that runs on the host, and start it with this definition. */
  inspectShutdown: [z.object({ guest, xml: text }), z.object({ obstacle: text.optional() }), { timeoutMs: 30_000 }],
  /** Makes the host attempt again the changes that the running guest has rejected or ignored, if it has any. */
  retryLiveChanges: [z.object({ guest }), z.object({ hasAny: z.boolean() }), { timeoutMs: 20_000 }],
});

export type InspectionCall = keyof typeof inspectionCalls;
export type InspectionRequest<Name extends InspectionCall> = RequestOf<(typeof inspectionCalls)[Name]>;
export type InspectionResponse<Name extends InspectionCall> = ResponseOf<(typeof inspectionCalls)[Name]>;
export type Link = z.infer<typeof link>;
export type LinkFacts = z.infer<typeof linkFacts>;
