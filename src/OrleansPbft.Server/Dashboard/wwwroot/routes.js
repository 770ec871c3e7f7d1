// The addresses of the page's views. They are fragments, so they are never sent to the silo.

import { el } from './dom.js';
import { visible, visibleKey } from './format.js';

/** The address of a grain type, or of one grain: #grains/Account/alice. */
export function addressOf(...typeAndKey) {
  return ['#grains', ...typeAndKey.map((part) => encodeURIComponent(part.toWellFormed()).replaceAll('%40', '@'))].join('/');
}

/** Without a text, the link names the type and the key. */
export function linkToGrain(type, key, text) {
  return el('a', { href: addressOf(type, key) }, el('bdi', {}, text === undefined ? `${visible(type)}/${visibleKey(key)}` : visibleKey(text)));
}

export function linkToTrace(sequence, text = `n ${sequence}`) {
  return el('a', { href: `#n${sequence}`, class: 'trace-link', title: 'Show the diagram' }, text);
}

/** Reads the current address as { view, type, key, trace }. What the address does not name is undefined. */
export function currentRoute() {
  const [view, type, ...key] = location.hash.slice(1).split('/').map(decode);
  if (view === 'grains' || view === 'organisations') return { view, type, key: key.length > 0 ? key.join('/') : undefined };
  return { view: 'protocol', trace: /^[nvc]\d+$/.test(view) ? view : undefined };
}

/** The code of a link that signs in, as in #sign-in=CODE; undefined if the address has none. */
export function signInCode(address = location.hash) {
  return /#sign-in=(.+)/.exec(address)?.[1];
}

/** Unlike decodeURIComponent, this accepts a percent sign that somebody has typed. */
function decode(part) {
  return new URLSearchParams(`part=${part.replace(/[+&]/g, encodeURIComponent)}`).get('part');
}
