import { expect, test } from "vitest";
import { createFiles, draftPath, recoverCreation, undoCreation } from "../../../src/jobs/storage/file-creation.ts";
import { FileModel, faults, interrupted } from "./file-model.ts";

const paths = ["/nas/a", "/nas/b"];
const others = { [draftPath("/nas/a", "another")]: "other" };
const results = { done: { ...others, "/nas/a": "copy", "/nas/b": "copy" }, undone: others };

const create = (model: FileModel) =>
  createFiles(model, model.saved, model.write(paths.map((path) => draftPath(path, model.jobId))));
const recover = (model: FileModel) => recoverCreation(model, model.saved);
const undo = (model: FileModel) => undoCreation(model, model.saved);

function planned(model = new FileModel()) {
  for (const [path, data] of Object.entries(others)) model.put(path, data);
  model.plan(paths);
  return model;
}

function created(model = planned()) {
  model.complete(create(model));
  return model;
}

test("created files survive a power cut", () => {
  const model = created();
  model.cutPower();
  expect(model.contents).toEqual(results.done);
});

test.each(faults)("all files or none remain after any %s in the creation and in its recovery", (fault) => {
  const seen = new Set<string>();
  for (const model of interrupted(planned, fault, create, recover)) {
    const result = model.complete(recover(model));
    seen.add(result);
    const before = [model.writers.size, model.warnings, model.contents];
    model.cutPower();
    expect([...before, model.contents]).toEqual([0, [], results[result], results[result]]);
  }
  expect(seen).toEqual(new Set(["done", "undone"]));
});

test("a file gets its name only once its contents are durable", () => {
  for (let point = 0, model = planned(); model.interrupt(create(model), "agent crash", point++); model = planned())
    expect(model.files.get("/nas/a")?.isSynced).not.toBe(false);
});

test.each(faults)("a file that has taken one of the names is kept after any %s", (fault) => {
  const arrange = () => {
    const model = planned();
    model.put("/nas/b", "foreign");
    return model;
  };
  for (const model of interrupted(arrange, fault, create, recover))
    expect([model.complete(recover(model)), model.contents]).toEqual(["undone", { ...others, "/nas/b": "foreign" }]);
});

test.each(faults)("an undo can be repeated after any %s", (fault) => {
  for (const model of interrupted(created, fault, undo, undo)) {
    model.complete(undo(model));
    expect(model.contents).toEqual(others);
  }
});

test("a run that has lost a draft fails, and removes the others without a recovery", () => {
  const model = planned();
  const task = createFiles(model, model.saved, model.write([draftPath("/nas/a", model.jobId)]));
  expect(() => model.complete(task)).toThrow("the draft of /nas/b was removed");
  expect(model.contents).toEqual(others);
});

test.each([{ inode: "99" }, { bytes: 2 }, { modifiedMs: 2 }])("an undo keeps a file that now has %o", (change) => {
  const model = created();
  model.put("/nas/a", "new", { ...model.saved[0]?.seen, ...change });
  model.complete(undo(model));
  expect(model.contents).toEqual({ ...others, "/nas/a": "new" });
  expect(model.warnings).toEqual(["/nas/a is kept, because something else has written it"]);
});

test("an undo keeps a file that a guest uses", () => {
  const model = created();
  model.used.set("/nas/a", "db");
  model.complete(undo(model));
  expect(model.contents).toEqual({ ...others, "/nas/a": "copy" });
  expect(model.warnings).toEqual(["/nas/a is kept, because db uses it"]);
});

test.each([
  ["is not mounted", { storage: { shared: false, ids: ["root"], mount: "/" } }],
  ["is not mounted at /nas", { storage: { shared: true, ids: ["another share"], mount: "/nas" } }],
  ["permission is denied", { status: { is: "denied" } }],
  ["it hangs", { status: { is: "unknown", why: "it hangs" } }],
])("another host changes nothing if it cannot see the files: %s", (message, host) => {
  const model: FileModel = Object.assign(created(), host);
  for (const step of [recover, undo]) expect(() => model.complete<unknown>(step(model))).toThrow(message);
  expect(model.contents).toEqual(results.done);
});

test("a local directory may have a new identity, but must be on the same mount", () => {
  const model = created(
    planned(Object.assign(new FileModel(), { storage: { shared: false, ids: [], mount: "/nas" } })),
  );
  expect(model.complete(recover(model))).toBe("done");
  model.storage.mount = "/";
  expect(() => model.complete(recover(model))).toThrow("is not mounted");
});
