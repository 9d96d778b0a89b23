/**
 * Keeps a page that the agent has made up to date: fetches the same address again and puts in the parts that differ. The page is whole without
 * this; it adds only what a document cannot do by itself.
 */
const root = document.documentElement;
const notice = document.getElementById("fresh");
const field = document.querySelector(".harbour input");
const everyMs = 2000;
/** Longer than a lease lives: after that, what is shown may be wrong in every part. */
const staleMs = 10_000;
let freshMs = performance.now();

/** Makes `old` like `next` and touches only what differs, so that focus, selection and scrolling stay. */
function patch(old, next) {
  if (old.isEqualNode(next)) return;
  if (old.nodeName !== next.nodeName || old.nodeType !== Node.ELEMENT_NODE) {
    old.replaceWith(next);
    return;
  }
  // What the reader has opened stays open.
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

function show(text) {
  const next = new DOMParser().parseFromString(text, "text/html");
  const focus = document.activeElement?.getAttribute("href");
  for (const part of next.querySelectorAll("[data-part]")) patch(document.getElementById(part.id), part);
  if (focus && document.activeElement === document.body) {
    document.querySelector(`[href="${CSS.escape(focus)}"]`)?.focus({ preventScroll: true });
  }
  document.title = next.title;
  freshMs = performance.now();
  find();
}

/** A page that is no longer renewed says so: a wall screen must not show yesterday's calm. */
function tellAge() {
  const ageMs = performance.now() - freshMs;
  const isOld = ageMs > staleMs;
  root.classList.toggle("stale", isOld);
  const seconds = Math.round(ageMs / 1000);
  notice.textContent = isOld ? `This agent has not responded for ${seconds} s. This page is out of date.` : "";
}

async function renew() {
  try {
    const signal = AbortSignal.timeout(5000);
    const answer = await fetch(location.pathname + location.search, { cache: "no-store", signal });
    if (answer.ok) show(await answer.text());
  } catch {
    // Told once it has lasted.
  }
  tellAge();
  setTimeout(renew, everyMs);
}

/** Marks the guests whose names hold what was typed. */
function find() {
  const word = field.value.trim().toLowerCase();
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
    // Browsers give the clipboard to pages of https and localhost only.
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
  if (event.key === "Escape") document.querySelector(".why:target .close, .why.asked .close")?.click();
  if (event.key === "/" && document.activeElement !== field) {
    event.preventDefault();
    field.focus();
  }
  const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
  if (step === undefined || !document.activeElement?.closest(".quay li")) return;
  const links = [...document.querySelectorAll(".quay a")];
  links[links.indexOf(document.activeElement) + step]?.focus();
});

field.addEventListener("input", find);
root.classList.add("live");
setTimeout(renew, everyMs);
