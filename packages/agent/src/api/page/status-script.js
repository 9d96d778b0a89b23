/**
 * Keeps the agent's status page up to date by fetching it again and patching the parts that differ. The page is
 * complete without this script, which only adds dynamic behavior.
 */
const root = document.documentElement;
const field = () => document.querySelector(".harbour input");
const everyMs = 2000;
/** Age at which the page counts as stale. It exceeds a lease's duration, after which anything shown may be wrong. */
const staleMs = 10_000;
let freshMs = performance.now();

/** Updates `old` to match `next`, changing only what differs so that focus, selection and scrolling are kept. */
function patch(old, next) {
  if (old.isEqualNode(next)) return;
  if (old.nodeName !== next.nodeName || old.nodeType !== Node.ELEMENT_NODE) {
    old.replaceWith(next);
    return;
  }
  // Keep the `open` attribute, so that expanded sections stay expanded.
  for (const { name } of [...old.attributes]) {
    if (!next.hasAttribute(name) && name !== "open") old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) if (name !== "open") old.setAttribute(name, value);
  if (old.childNodes.length !== next.childNodes.length) {
    old.replaceChildren(...next.childNodes);
    return;
  }
  const children = [...next.childNodes];
  for (const [at, child] of [...old.childNodes].entries()) patch(child, children[at]);
}

export function show(next) {
  const focus = document.activeElement?.getAttribute("href");
  for (const part of next.querySelectorAll("[data-part]")) patch(document.getElementById(part.id), part);
  if (focus && document.activeElement === document.body) {
    document.querySelector(`[href="${CSS.escape(focus)}"]`)?.focus({ preventScroll: true });
  }
  document.title = next.title;
  freshMs = performance.now();
  find();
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

async function fetchPage() {
  const answer = await fetch(location.pathname + location.search, {
    cache: "no-store",
    signal: AbortSignal.timeout(5000),
  });
  if (answer.ok) show(new DOMParser().parseFromString(await answer.text(), "text/html"));
}

async function renew(refresh) {
  try {
    await refresh();
  } catch {
    // A failed refresh is shown only once the page has become stale.
  }
  tellAge();
  setTimeout(renew, everyMs, refresh);
}

/** Highlights the guests whose names contain the search text. */
function find() {
  const word = field().value.trim().toLowerCase();
  const map = document.getElementById("map");
  map.classList.toggle("seek", word !== "");
  for (const boat of map.querySelectorAll(".quay li")) {
    boat.classList.toggle("hit", word !== "" && boat.textContent.toLowerCase().includes(word));
    if (boat.className === "") boat.removeAttribute("class");
  }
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

document.addEventListener("click", ({ target }) => {
  const button = target.closest("[data-copy]");
  if (button !== null) copy(button);
  const mark = target.closest(".map.l .quay li");
  if (mark !== null && mark.querySelector("a") === null) {
    location.search = `?guest=${encodeURIComponent(mark.textContent.trim())}`;
  }
});

document.addEventListener("keydown", (event) => {
  if (event.target.closest?.("dialog")) return;
  if (event.key === "Escape") document.querySelector(".why:target .close, .why.asked .close")?.click();
  if (event.key === "/" && document.activeElement !== field()) {
    event.preventDefault();
    field().focus();
  }
  const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
  if (step === undefined || !document.activeElement?.closest(".quay li")) return;
  const links = [...document.querySelectorAll(".quay a")];
  links[links.indexOf(document.activeElement) + step]?.focus();
});

/** The Cockpit page calls this with its own way to reach the agent. */
export function keepFresh(refresh) {
  field().addEventListener("input", find);
  root.classList.add("live");
  setTimeout(renew, everyMs, refresh);
}

if (field() !== null) keepFresh(fetchPage);
