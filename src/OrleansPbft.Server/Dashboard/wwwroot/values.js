// Shows the JSON values of grains. Anybody may have chosen them, so they can be huge, and are only ever text.

import { el } from './dom.js';
import { count, visible } from './format.js';

const shownChars = 400;
const shownMembers = 30;

/** True for a JSON object. A large number is an object too (see api.js), but has no members. */
export function isRecord(value) {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !JSON.isRawJSON?.(value);
}

function isSealed(value) {
  return isRecord(value) && Object.keys(value).length === 2 && typeof value.envelope === 'string' && Array.isArray(value.sealedFor)
    && value.sealedFor.length <= 64 && value.sealedFor.every((domain) => typeof domain === 'string' && domain.length <= 64);
}

export function showValue(value) {
  if (typeof value === 'string') return showText(value);
  if (isSealed(value)) return el('span', { class: 'sealed' }, 'sealed for ', showBadges(value.sealedFor.map(visible)));
  const members = isRecord(value) || Array.isArray(value) ? Object.entries(value) : [];
  return members.length === 0 ? el('span', { class: value === null ? 'literal faint' : 'literal' }, JSON.stringify(value)) : showMembers(members);
}

/** Shows the key of a collection's entry in one line. */
export function showKey(key) {
  if (!isRecord(key)) return showValue(key);
  return el('span', {}, '(', ...Object.values(key).flatMap((part, i) => [i > 0 ? ', ' : null, showKey(part)]), ')');
}

/** Shows pairs of a name and a value. */
export function showMembers(members, limit = shownMembers) {
  const list = el('dl', { class: 'members' }, ...members.slice(0, limit).flatMap(([name, value]) => [el('dt', {}, showText(name)), el('dd', {}, showValue(value))]));
  if (members.length > limit) list.append(el('dt', {}, '…'), el('dd', {}, expander(members.length - limit, list, () => showMembers(members, 4 * limit))));
  return list;
}

export function showText(text, limit = shownChars) {
  const node = el('bdi', {}, visible(text.slice(0, limit)));
  if (text.length > limit) node.append('… ', expander(text.length - limit, node, () => showText(text, Infinity)));
  return node;
}

export function showBadges(names) {
  return el('span', { class: 'badges' }, ...names.map((name) => el('span', { class: 'badge' }, name)));
}

function expander(hidden, node, expand) {
  return el('button', { type: 'button', class: 'link', onclick: () => node.replaceWith(expand()) }, `${count(hidden)} more`);
}
