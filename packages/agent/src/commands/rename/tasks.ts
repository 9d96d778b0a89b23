import { versionHost } from "@berth/claims";
import { writeXml } from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import { newId } from "@berth/records/identity/guest-id";
import { idOf } from "@berth/records/state-record";
import { uuidIn } from "@berth/records/written-disks";
import { nextDefinition } from "../../guests/definitions/next-definition.ts";
import { awaitSpread, requireId } from "../shared/first-record.ts";
import {
  isAtHome,
  type PlannedTask,
  redefine,
  refusal,
  type TaskOf,
  type TaskRows,
  type TaskSubject,
} from "../shared/task-context.ts";
import { planner } from "../shared/task-planners.ts";
import { until } from "../shared/until.ts";

const repeated = { recover: async () => "undone" as const };
const arrivalMs = 30_000;

export const renameTasks: TaskRows<"identify" | "take-name"> = {
  identify: { plan: planner(identify), text: (guest) => `check that ${guest} is off`, recovery: repeated },
  "take-name": {
    plan: planner(takeName),
    text: (guest, { from }) => `rename ${from} to ${guest}`,
    recovery: repeated,
  },
};

async function identify({ deps, guest }: TaskSubject, task: TaskOf<"identify">): Promise<PlannedTask> {
  if (!isAtHome(deps, guest) || !deps.recorder.machine.home.isOff(guest))
    throw refusal(`${guest} is not off, or its last state is not here; see \`berth explain ${guestWord(guest)}\``);
  await redefine(deps, guest);
  const [record, next] = [deps.startCheck.recordOf(guest), await nextDefinition(deps, guest)];
  const uuid = next && uuidIn(writeXml(next));
  const guestId = record ? idOf(record) : uuid && newId(deps.policy.promises.get(guest)?.id ?? uuid, task.id);
  if (!guestId) throw refusal(`${guest} has never run, and has no definition yet; change its name in the policy`);
  return {
    sentences: [],
    guestId,
    isHarmless: true,
    run: async ({ signal }) => void (await requireId(deps, guest, signal, guestId)),
  };
}

/** If the home is lost meanwhile, the guest's next start takes the name. */
async function takeName({ deps, guest }: TaskSubject, { from, guestId }: TaskOf<"take-name">): Promise<PlannedTask> {
  const recordOf = (name: string) => [deps.records.get(name)].find((each) => each && idOf(each) === guestId);
  return {
    sentences: [],
    isHarmless: true,
    async run({ signal }) {
      await until(`the promise of ${guest} has not arrived`, arrivalMs, signal, () => deps.policy.promises.has(guest));
      const last = recordOf(guest) ?? recordOf(from);
      if (last?.applied && last.host === versionHost(deps.home.self)) {
        const isHere = () => recordOf(guest) !== undefined && deps.recorder.machine.home.isOffAtHome(guest);
        await until(`${from} is not off`, arrivalMs, signal, isHere);
        await redefine(deps, guest);
        await awaitSpread(deps, guest, signal);
      }
      deps.recorder.endStop(from);
    },
  };
}
