/** The ways to give a guest another name. */
import { until } from "../../support/until.ts";
import { undefineOutdated } from "./manual-steps.ts";
import { editPolicy } from "./policy-steps.ts";
import { type Context, hasIds, isFree, isHeld, isPromised, onShare, type Situation, type StepKind } from "./step.ts";

/** libvirt 9 renames no domain that has snapshots. */
function canRenameManually(at: Situation): boolean {
  const { model, guest, clone } = at;
  if (!model.isCalm || model.held.size > 0 || !isPromised(at) || !isFree(model, clone)) return false;
  const { isRunning, mayRestart, mayMove, snapshots } = model.guest(guest);
  return isRunning && !mayRestart && !mayMove && snapshots.size === 0;
}

async function renameManually(at: Context) {
  const { site, model, terminal, guest, clone } = at;
  const host = site.host(model.guest(guest).host ?? "");
  await site.must(terminal, `stop ${guest}`);
  await until(`${guest} is off`, () => !site.processes().some((each) => each.guest === guest), site.timeoutMs, 100);
  await host.run(`${undefineOutdated(clone)}; virsh domrename ${guest} ${clone}`);
  const exit = await editPolicy(
    at,
    `s#^(\\s*)"${guest}"#$1"${clone}"#m; s#<name>${guest}</name>#<name>${clone}</name>#`,
  );
  if (exit.code !== 0) throw new Error(`the policy cannot be given the new name: ${exit.output}`);
  // Whether the stop follows the guest to its new name is not documented.
  await site.berth(terminal, `start ${clone} --no-wait`);
  Object.assign(model.rename(guest, clone), { mayRestart: true, hasDrifted: true });
  // An earlier policy may derive the UUID from the former name, and so describe another guest.
  model.policies.length = 0;
  return undefined;
}

export const renameSteps: readonly StepKind[] = [
  {
    line: "rename {guest} {clone}",
    handlesData: true,
    weight: 15,
    hasDryRun: true,
    isOffered: hasIds,
    applies: (at) => isPromised(at) && !at.model.halfDeleted.has(at.clone),
    isSensible(at) {
      const { isRunning, isStopped, terms } = at.model.guest(at.guest);
      return !isRunning && (isStopped === true || terms.isDown) && !isHeld(at) && isFree(at.model, at.clone);
    },
    job: ({ guest, clone }) => ({ kind: "rename", guest, name: clone }),
    effect({ model, guest, clone }) {
      const renamed = model.rename(guest, clone);
      renamed.isStopped = !renamed.terms.isDown;
    },
  },
  {
    line: "rename-manually {guest} {clone}",
    uses: ["stop", "policy edit", "start"],
    topic: "rename",
    handlesData: true,
    weight: 5,
    isOffered: onShare,
    applies: canRenameManually,
    procedure: renameManually,
  },
];
