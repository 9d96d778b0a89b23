import { expect, test } from "vitest";
import { deleteFiles } from "../../../src/jobs/storage/file-deletion.ts";
import { call } from "../../../src/task.ts";
import { FileModel, faults, interrupted } from "./file-model.ts";

const remove = (model: FileModel) => deleteFiles(model, { epoch: 3, files: model.saved });

function planned() {
  const model = new FileModel();
  for (const name of ["a", "b", "template"]) model.put(`/nas/${name}`, "data");
  model.plan(["/nas/a", "/nas/b"]);
  return model;
}

test.each(faults)("a deletion is finished after any %s in it and in its recovery", (fault) => {
  for (const model of interrupted(planned, fault, remove, remove))
    expect([model.complete(remove(model)), model.contents]).toEqual([undefined, { "/nas/template": "data" }]);
});

test.each<[string, (model: FileModel) => unknown]>([
  ["has run again", (model) => model.lastEpoch++],
  ["h2 has it", (model) => Object.assign(model, { present: "h2 has it" })],
  ["/nas/b has changed", (model) => model.put("/nas/b", "new")],
  ["db uses /nas/b", (model) => model.used.set("/nas/b", "db")],
])("a deletion keeps all that remains: %s", (why, change) => {
  for (let point = 0, model = planned(); model.interrupt(remove(model), "power cut", point++); model = planned()) {
    change(model);
    const before = model.contents;
    expect(model.complete(remove(model))).toEqual("/nas/b" in before ? expect.stringContaining(why) : undefined);
    expect(model.contents).toEqual(before);
  }
});

test("files on a share that is not mounted do not count as deleted", () => {
  const model = planned();
  model.storage = { shared: false, ids: [], mount: "/" };
  model.status = { is: "missing" };
  expect(() => model.complete(remove(model))).toThrow("is not mounted");
});

test("a deletion that the storage refuses ends with the reason", () => {
  const model = planned();
  model.remove = () => call((done) => done({ ok: false, error: new Error("Read-only file system") }));
  expect(model.complete(remove(model))).toContain("Read-only file system");
});
