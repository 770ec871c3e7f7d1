// Shows one grain's fields and states, its waiting work, and the entries of its durable collections.

import { grainPath, read } from './api.js';
import { byId, el, replace, setText, tableOf } from './dom.js';
import { count, time } from './format.js';
import { Pages } from './pages.js';
import { rangeForm } from './range.js';
import { linkToGrain } from './routes.js';
import { showKey, showMembers, showValue } from './values.js';

const pageSize = 10;

export class StatePanel {
  #state = new Pages(byId('grain-state'));
  #collections = [];

  open(type, key) {
    this.#collections = type.collections.map((collection) => openCollection(type, key, collection));
    replace(byId('grain-collections'), ...this.#collections.map(({ section }) => section));
    this.#state.open(async () => ({ state: await read(grainPath([type.name, 'state'], { key })) }), ([{ state }]) => this.#draw(state, type, key));
  }

  refresh() {
    return Promise.all([this.#state, ...this.#collections.map(({ entries }) => entries)].map((pages) => pages.refresh()));
  }

  #draw(state, type, key) {
    for (const { name, size } of this.#collections) setText(size, count(state?.[name]?.count ?? 0));
    if (state === null) return showAbsence(type, key);
    const { $waiting, ...stored } = state;
    const members = showMembers(Object.entries(stored)
      .filter(([name]) => !this.#collections.some((collection) => collection.name === name))
      .flatMap(([name, value]) => (name === '$fields' ? Object.entries(value) : [[name, value]])));
    return el('div', {}, members, $waiting ? showWaiting($waiting) : null);
  }
}

function showAbsence(type, key) {
  const trimmed = key.trim();
  return el('p', { class: 'note' }, 'Nothing is stored for this key.',
    ...(trimmed === key ? [] : [' It begins or ends with a space. Did you mean ', linkToGrain(type.name, trimmed, trimmed), '?']));
}

function showWaiting({ reminders, oneWayCalls, held, failed = [], gaps = [], hasMore }) {
  const describe = (kind, { due, period, failures }) =>
    `${kind}, due ${time(due)}${period ? `, every ${period}` : ''}${failures ? `, failures in a row: ${count(failures)}` : ''}`;
  return el('section', { class: 'collection', 'aria-label': 'Waiting work' },
    el('h3', {}, 'Waiting work'),
    showMembers([
      ...reminders.map((reminder) => [reminder.name, describe('reminder', reminder)]),
      ...oneWayCalls.map((call) => [call.method, describe('one-way call', call)]),
      ...held.map(({ method, waitsFor, since }) => [method, `held since ${time(since)}, waits for ${waitsFor}`]),
      ...failed.map(({ id, method, since }) => [method, `failed and kept as ${id}, sent ${time(since)}`]),
      ...gaps.map(({ id, missed, since }) => ['stream', `gap ${id}, items missed since ${time(since)}: ${count(missed)}`])]),
    hasMore ? el('p', { class: 'note' }, 'More work waits than is listed here.') : null);
}

function openCollection(type, key, { name, isDictionary, parts }) {
  const size = el('span', { class: 'badge', title: 'entries' });
  const search = (range) => entries.open(
    (after) => read(grainPath([type.name, 'entries'], { key, collection: name, ...range, after, limit: pageSize })),
    (pages) => showEntries(pages, isDictionary));
  const section = el('section', { class: 'collection', 'aria-label': name },
    el('h3', {}, name, size),
    el('details', {}, el('summary', {}, 'Filter'), rangeForm('key', parts, search)));
  const entries = new Pages(section, 'More entries');
  search({});
  return { name, section, size, entries };
}

function showEntries(pages, isDictionary) {
  const rows = pages.flatMap(({ entries, problem }) =>
    entries?.map((entry) => (isDictionary ? [showKey(entry.key), showValue(entry.value)] : [showValue(entry)])) ?? [[el('span', { class: 'failure' }, problem)]]);
  return rows.length === 0 ? el('p', { class: 'note' }, 'No entries.') : tableOf(isDictionary ? ['key', 'value'] : ['element'], rows);
}
