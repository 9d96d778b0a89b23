/**
 * A step is plain data: what to do to one domain, network or volume, and why. The driver that performs it makes no
 * decisions, so the same plan can be shown, checked, rejected or performed. Steps are printed as JSON, so their field
 * names are fixed.
 *
 * Steps are idempotent: a step whose result already holds succeeds and changes nothing. An interrupted convergence run
 * is therefore completed by the next one, and a guest that has stopped by itself causes no failure.
 */
import { type GuestDisk, isWritableDisk, type NetworkSection, parseXml, readDisk } from "@berth/domain-xml";

/**
 * How disruptive a step is, as shown to the user:
 * - `live`: takes effect immediately, and disturbs nothing beyond what the promise asks for.
 * - `next boot`: changes the definition, which takes effect at the guest's next start.
 * - `restart`: the guest loses its memory and boots again.
 * - `network cut`: guests on the network are disconnected.
 */
export type Disturbance = "live" | "next boot" | "restart" | "network cut";

interface StepBase {
  /** Why the step is needed, as one clause for the operator. */
  readonly reason: string;
  readonly tag: Disturbance;
  /**
   * Set on a best-effort live change: if the hypervisor rejects it, the change waits for the next start and the promise
   * does not fail. The value is the key under which the attempt is recorded, so that it is not repeated.
   */
  readonly asks?: string;
}

export type DomainStep = StepBase & {
  readonly domain: string;
} /** `otherwise` is the fallback if the hypervisor rejects `xml`. */ & (
    | {
        readonly kind: "define-domain";
        readonly xml: string;
        readonly otherwise?: string;
        /** The external changes that the step undoes, each with both values. */
        readonly reverts?: readonly string[];
        /** The step waits for the next convergence run unless this is still the persistent definition. */
        readonly replaces?: string;
      }
    /** A managed save image is discarded with `discardSave`, and restored otherwise. */
    | { readonly kind: "start-domain"; readonly paused: boolean; readonly discardSave: boolean }
    | { readonly kind: "resume-domain" }
    /** Wakes a guest that has suspended itself to memory (`pm-suspended`). */
    | { readonly kind: "wake-domain" }
    | { readonly kind: "suspend-domain" }
    /**
     * Asks the guest to power off, and destroys it after `timeoutMs`. With `askOnly` the step fails with `ABORTED`
     * instead, and leaves that decision to the ownership protocol.
     */
    | {
        readonly kind: "shutdown-domain";
        readonly timeoutMs: number;
        readonly askOnly?: true;
        /** The timeout is extended while the guest writes, if the hypervisor counts writes. */
        readonly awaitsWrites?: true;
      }
    | { readonly kind: "destroy-domain" }
    /** Also removes the managed save image and snapshot metadata, but never disks, UEFI variables or TPM state. */
    | { readonly kind: "undefine-domain" }
    | { readonly kind: "remove-managed-save" }
    | { readonly kind: "set-vcpus"; readonly count: number; readonly live: boolean; readonly config: boolean }
    | { readonly kind: "set-memory"; readonly kib: number; readonly live: boolean; readonly config: boolean }
    /** For a running guest. An update changes, for example, a drive's medium or a NIC's network. */
    | { readonly kind: "change-device"; readonly how: "attach" | "detach" | "update"; readonly xml: string }
    /** For a running guest. An empty value removes the entry. An element is identified by its namespace. */
    | {
        readonly kind: "set-metadata";
        readonly what: "title" | "description" | "element";
        readonly value: string;
        readonly prefix?: string;
        readonly namespace?: string;
      }
    | { readonly kind: "set-iothreads"; readonly add: readonly number[]; readonly remove: readonly number[] }
    /** Pins a thread of a running guest to the host CPUs in `processors`, such as `0-3,^1`. @default all CPUs */
    | {
        readonly kind: "pin-thread";
        /** `emulator` means all threads other than vCPUs and I/O threads. */
        readonly of: "vcpu" | "emulator" | "iothread";
        readonly thread: number;
        readonly processors?: string;
      }
    /** Sets the I/O limits of a running guest's disk, by their `<iotune>` names. Omitted limits are removed. */
    | { readonly kind: "limit-disk"; readonly disk: string; readonly limits: Readonly<Record<string, string>> }
    /** Sets CPU or memory limits of a running guest, by libvirt's parameter names. Omitted limits are unchanged. */
    | {
        readonly kind: "limit-guest";
        readonly of: "cpu" | "memory";
        readonly limits: Readonly<Record<string, number>>;
      }
    | { readonly kind: "set-domain-autostart"; readonly autostart: boolean }
  );

export type NetworkStep = StepBase & { readonly network: string } & (
    | { readonly kind: "define-network"; readonly xml: string }
    | { readonly kind: "start-network" }
    | { readonly kind: "stop-network" }
    /** Changes one entry of an active network without disturbing its guests. Sections are named as in virsh. */
    | {
        readonly kind: "update-network";
        readonly how: "attach" | "detach" | "update";
        readonly section: NetworkSection;
        /** Which `<ip>` of the active network has the DHCP entry, counted from 0. */
        readonly parentIndex?: number;
        readonly xml: string;
        /** The call that takes the change back, if the promise's other entries or its definition cannot follow. */
        readonly undo?: { readonly how: "attach" | "detach" | "update"; readonly xml: string };
      }
    | { readonly kind: "undefine-network" }
    | { readonly kind: "set-network-autostart"; readonly autostart: boolean }
  );

/** Grows a disk. A running guest sees the new size immediately. */
export type GrowthStep = StepBase & {
  readonly kind: "grow-volume";
  readonly domain: string;
  readonly path: string;
  readonly capacityBytes: number;
  /** Whether the guest is running, so that its own process must resize the disk. */
  readonly live: boolean;
};

export type VolumeStep = StepBase & {
  readonly kind: "create-volume";
  readonly domain: string;
  /** Absolute path of the qcow2 file. Its directory becomes a `dir` pool if it is not in a pool yet. */
  readonly path: string;
  /** Virtual size in bytes. @default the size of the backing image, which is then required */
  readonly capacityBytes?: number;
  /** Absolute path of the backing image, with its format if known. */
  readonly backing?: { readonly path: string; readonly format?: string };
};

export type Step = DomainStep | NetworkStep | VolumeStep | GrowthStep;

/** Returns the disk that a step gives to a running guest, unless it is read-only. */
export function pluggedDisk(step: Step): GuestDisk | undefined {
  const parse = step.kind === "change-device" && step.how !== "detach" ? parseXml(step.xml) : undefined;
  return parse?.ok === true && parse.root.name === "disk" && isWritableDisk(parse.root)
    ? readDisk(parse.root)
    : undefined;
}

/** Whether the step needs the guest's cooperation, so that it takes effect later, if at all. */
export function needsGuestCooperation(step: Step): boolean {
  return step.kind === "set-memory" || (step.kind === "change-device" && step.how === "detach");
}
