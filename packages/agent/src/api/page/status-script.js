/**
 * Keeps the agent's status page up to date by fetching it again and patching the parts that differ. The page is
 * complete without this script, which only adds dynamic behavior.
 */
const root = document.documentElement;
const field = () => document.querySelector("[name=search]");
const everyMs = 2000;
const typingMs = 200;
/** Age at which the page counts as stale. It exceeds a lease's duration, after which anything shown may be wrong. */
const staleMs = 10_000;
let freshMs = performance.now();

/** A button that now means something else must not keep the focus, nor a section that it is open. */
const identity = (node) => `${node.nodeName} ${node.id} ${node.nodeName === "BUTTON" && node.name + node.value}`;

/** Updates `old` to match `next`, changing only what differs so that focus, selection and scrolling are kept. */
function patch(old, next) {
  if (old.isEqualNode(next)) return;
  if (identity(old) !== identity(next) || old.nodeType !== Node.ELEMENT_NODE) {
    old.replaceWith(next);
    return;
  }
  // Keep the `open` attribute, so that expanded sections stay expanded.
  for (const { name } of [...old.attributes]) {
    if (!next.hasAttribute(name) && name !== "open") old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) if (name !== "open") old.setAttribute(name, value);
  const [before, after] = [[...old.childNodes], [...next.childNodes]];
  for (const child of before.splice(after.length)) child.remove();
  old.append(...after.splice(before.length));
  for (const [at, child] of before.entries()) patch(child, after[at]);
}

function show(next) {
  for (const part of next.querySelectorAll("[data-part]")) patch(document.getElementById(part.id), part);
  document.title = next.title;
  freshMs = performance.now();
}

/** Marks the page as stale when refreshes fail, so that an unattended screen does not show an outdated status. */
function tellAge() {
  const ageMs = performance.now() - freshMs;
  const isOld = ageMs > staleMs;
  root.classList.toggle("stale", isOld);
  const seconds = Math.round(ageMs / 1000);
  document.getElementById("fresh").textContent = isOld
    ? `This agent has not responded for ${seconds} s. This page is out of date.`
    : "";
}

async function copy(button) {
  try {
    await navigator.clipboard.writeText(button.dataset.copy);
    button.textContent = "Copied";
  } catch {
    // Browsers allow clipboard access only on HTTPS and localhost.
    getSelection().selectAllChildren(button.previousElementSibling);
    button.textContent = "Press Ctrl+C";
  }
}

function onKey(event) {
  if (event.target.closest?.("dialog, input")) return;
  if (event.key === "Escape") document.querySelector("#guest .close")?.click();
  if (event.key !== "/") return;
  event.preventDefault();
  field().focus();
}

/** The focus follows a guest into its panel, and back to its row. */
function moveFocus(before, after) {
  if (before === after) return;
  const link = [...document.querySelectorAll("#guests tbody th a")].find(({ textContent }) => textContent === before);
  (document.querySelector("#guest .close") ?? link)?.focus();
}

/** The Cockpit page calls this with its own ways to reach the agent and to keep the query. */
export function keepFresh({ load, query, setQuery }) {
  const read = (name) => new URLSearchParams(query()).get(name) ?? "";
  const refresh = async () => {
    const asked = query();
    // A failed refresh is shown only once the page has become stale.
    const next = await load(asked).catch(() => undefined);
    if (next !== undefined && asked === query()) show(next);
    tellAge();
  };
  const search = () => {
    const kept = [...new URLSearchParams(query())].filter(([name]) => !/^search$|-page$/.test(name));
    setQuery(`?${new URLSearchParams([...kept, ["search", field().value]])}`);
    refresh();
  };
  let typing;
  field().addEventListener("input", () => {
    clearTimeout(typing);
    typing = setTimeout(search, typingMs);
  });
  field().form.addEventListener("submit", (event) => event.preventDefault());
  document.addEventListener("keydown", onKey);
  document.addEventListener("click", async (event) => {
    if (event.target.matches("[data-copy]")) copy(event.target);
    const link = event.target.closest("a[href^='?']");
    if (link === null || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    const before = read("guest");
    setQuery(link.getAttribute("href"));
    field().value = read("search");
    await refresh();
    moveFocus(before, read("guest"));
  });
  root.classList.add("live");
  const repeat = () => setTimeout(() => refresh().finally(repeat), everyMs);
  repeat();
}

/** @param chosen returns `light`, `dark` or `auto` */
export function followTheme(chosen) {
  const system = matchMedia("(prefers-color-scheme: dark)");
  const apply = () =>
    root.classList.toggle("pf-v6-theme-dark", chosen() === "auto" ? system.matches : chosen() === "dark");
  system.addEventListener("change", apply);
  addEventListener("storage", apply);
  apply();
}

if (field() !== null) {
  followTheme(() => "auto");
  keepFresh({
    query: () => location.search,
    setQuery: (query) => history.replaceState(null, "", query),
    async load(query) {
      const answer = await fetch(location.pathname + query, { cache: "no-store", signal: AbortSignal.timeout(5000) });
      const next = answer.ok ? new DOMParser().parseFromString(await answer.text(), "text/html") : undefined;
      const script = (page) => page.querySelector("script")?.getAttribute("src");
      // An upgraded agent may have other sections.
      if (next !== undefined && script(next) !== script(document)) location.reload();
      return next;
    },
  });
}
