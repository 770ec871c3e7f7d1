// Builds elements. Text always becomes a text node, never markup, because keys, values and notes may come from attackers.

const svgNamespace = 'http://www.w3.org/2000/svg';

/** Makes an HTML element. An attribute that is a function becomes a listener (onclick). True becomes an empty attribute, and null and false are left out. */
export function el(name, attributes = {}, ...children) {
  return fill(document.createElement(name), attributes, children);
}

/**
 * Makes an SVG element. Style it with attributes and classes, because the Content Security Policy allows no inline
 * styles.
 */
export function svg(name, attributes = {}, ...children) {
  return fill(document.createElementNS(svgNamespace, name), attributes, children);
}

function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value === null || value === undefined || value === false) continue;
    if (typeof value === 'function') node.addEventListener(name.slice(2), value);
    else node.setAttribute(name, value === true ? '' : String(value));
  }
  node.append(...children.filter((child) => child !== null && child !== undefined));
  return node;
}

/** Makes a table. Each row is an array with the contents of its cells. */
export function tableOf(headings, rows) {
  return el('table', {},
    el('thead', {}, el('tr', {}, ...headings.map((heading) => el('th', { scope: 'col' }, heading)))),
    el('tbody', {}, ...rows.map((cells) => el('tr', {}, ...cells.map((cell) => el('td', {}, cell))))));
}

/** Finds the element with this id. */
export function byId(id) {
  return document.getElementById(id);
}

/** Sets a text, but only if it changes. A needless change would lose the selection, and screen readers would read it out. */
export function setText(node, text) {
  const written = String(text);
  if (node.textContent !== written) node.textContent = written;
}

/** Sets an attribute, or removes it if the value is null, but only if that changes something. */
export function setAttribute(node, name, value) {
  if (value === null) {
    if (node.hasAttribute(name)) node.removeAttribute(name);
  } else if (node.getAttribute(name) !== String(value)) {
    node.setAttribute(name, String(value));
  }
}

/** Shows or hides an element. */
export function show(node, visible) {
  if (node.hidden === visible) node.hidden = !visible;
}

/** Replaces the children of an element. */
export function replace(node, ...children) {
  node.replaceChildren(...children.filter((child) => child !== null && child !== undefined));
}

/** The ratio of the current font size to the normal size. Diagrams and charts are scaled by this factor. */
export function letterScale() {
  return parseFloat(getComputedStyle(document.documentElement).fontSize) / 15;
}

/** Lets the browser save a text as a file. */
export function save(name, text, type) {
  const address = URL.createObjectURL(new Blob([text], { type }));
  const link = document.createElement('a');
  link.href = address;
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(address), 10_000); // some browsers read the URL after click() has returned
}
