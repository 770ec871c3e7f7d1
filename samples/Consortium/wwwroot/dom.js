// Small helpers for the page. Text is never parsed as HTML.

export const byId = (id) => document.getElementById(id);

/** Makes an element. Children that are false or missing are left out. */
export function element(tag, properties, ...children) {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children.filter(Boolean));
  return created;
}

export const article = (...children) => element('article', {}, ...children);
export const bold = (text) => element('b', {}, text);
export const note = (...children) => element('p', { className: 'note' }, ...children);
export const row = (...children) => element('div', { className: 'row' }, ...children);

export async function fetchText(path, request) {
  const response = await fetch(path, request);
  const text = await response.text();
  if (!response.ok) throw new Error(`${path} answered with ${response.status}. ${text}`);
  return text;
}
