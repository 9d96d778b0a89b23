/** The edits of a promise that say which guest it means. */
import { basename } from "node:path";
import { withDomainName } from "@berth/domain-xml";
import { creationTagName } from "@berth/host-policy/creation-tag";
import { isManagedType } from "@berth/model";
import { defaultPlannerSettings, volumePath } from "@berth/planner";
import { diskFileTag, idTag, NotEditable, tagValues } from "@berth/policy";
import { answersTo } from "@berth/records/identity/promise-meaning";
import { AgentError } from "@berth/runtime/agent-error";
import { refusePromised } from "./guest-conflicts.ts";
import type { EditedPolicy, PolicyDraft } from "./policy-draft.ts";

export function withoutTag(meta: readonly string[], tag: string): readonly string[] {
  return meta.filter((entry) => tagValues([entry], tag).length === 0);
}

/** @param id undefined while a member would copy the tag to other guests */
export function withId(meta: readonly string[], id: string | undefined): readonly string[] {
  return [...withoutTag(meta, idTag), ...(id === undefined ? [] : [`${idTag}=${id}`])];
}

export async function renameGuest(
  guest: string,
  { name, id }: { readonly name: string; readonly id: string },
  draft: PolicyDraft,
): Promise<EditedPolicy> {
  refusePromised(name, draft.guests);
  const edited = await draft
    .edit(guest, (editor, promise) => {
      if (isManagedType(promise.type)) throw new NotEditable("it runs outside the fleet", promise);
      const { spec } = promise.resources;
      const xml = spec && withDomainName(spec.xml, name);
      if (spec?.path !== undefined && xml !== spec.xml)
        throw new NotEditable("its definition is in a separate file, which states its name", spec);
      if (xml !== undefined && xml !== spec?.xml) editor.setResource("env_spec", xml);
      const built = volumePath(promise, defaultPlannerSettings);
      const tags = withoutTag(withoutTag(promise.meta, creationTagName), diskFileTag);
      const tag = promise.id !== undefined && answersTo(id, promise.id) ? promise.id : id;
      editor.setName(name);
      editor.setAttribute("meta", withId([...tags, ...(built ? [`${diskFileTag}=${basename(built)}`] : [])], tag));
      editor.setAttribute("environment_state", "down");
    })
    .catch((error: unknown) => {
      if (!(error instanceof AgentError && error.code === "REFUSED")) throw error;
      throw new AgentError("REFUSED", error.message, {
        remedy: `Nothing was changed. With \`berth policy edit\`, change the name and add the tag ${idTag}=${id}; see "Rename a guest" in guests.md.`,
      });
    });
  return { ...edited, names: [guest, name], adds: true, removes: guest };
}
