// Finds the grains of one type: by their keys, or by an index. Shows the type's unfinished fills and migrations.

import { grainPath, read } from './api.js';
import { byId, el, replace, setAttribute, show } from './dom.js';
import { plural } from './format.js';
import { Pages } from './pages.js';
import { rangeForm } from './range.js';
import { addressOf, linkToGrain } from './routes.js';

const pageSize = 50;
const unindexedShown = 5;

export class Finder {
  #type = null;
  #key;
  #index = byId('grain-index');
  #keys = new Pages(byId('grain-keys'), 'More keys');
  #fills = new Pages(byId('index-fills'));
  #migration = new Pages(byId('grain-migration'), 'More failed grains');

  constructor() {
    const select = byId('grain-type');
    select.addEventListener('change', () => location.assign(addressOf(select.value)));
    this.#index.addEventListener('change', () => this.#list());
    byId('grain-open').addEventListener('submit', (event) => {
      event.preventDefault(); // the Content Security Policy forbids submitting forms
      location.assign(addressOf(select.value, byId('grain-key').value));
    });
  }

  offer(types) {
    replace(byId('grain-type'), ...types.map((type) => el('option', { value: type.name }, type.name)));
  }

  open(type, key) {
    this.#key = key;
    this.#mark(byId('grain-keys'));
    if (type === this.#type) return;
    this.#type = type;
    byId('grain-type').value = type.name;
    Object.assign(byId('grain-key'), { value: '', placeholder: type.keyType });
    replace(this.#index, el('option', { value: '' }, 'key'), ...type.indexes.map((index) => el('option', {}, index.name)));
    show(this.#index.parentElement, type.indexes.length > 0);
    this.#migration.open((after) => read(grainPath([type.name, 'migration'], { after })), (pages) => showMigration(type.name, pages));
    this.#list();
  }

  refresh() {
    return Promise.all([this.#keys.refresh(), this.#fills.refresh(), this.#migration.refresh()]);
  }

  #list() {
    const index = this.#type.indexes.find(({ name }) => name === this.#index.value);
    const path = [this.#type.name, ...(index ? ['indexes', index.name] : ['keys'])];
    const search = (range) => this.#keys.open(
      (after) => read(grainPath(path, { ...range, after, limit: pageSize, local: index && true })),
      (pages) => this.#draw(pages.flatMap((page) => page.keys), index ? 'No grain matches.' : 'None exists yet. Open a new key, and call a method.'));
    replace(byId('index-range'), index ? rangeForm(index.name, index.parts, search) : null);
    search({});
    const { name, indexes } = this.#type;
    if (indexes.length > 0) this.#fills.open(() => readIncomplete(name, index?.name), ([incomplete]) => showFills(name, incomplete));
    else this.#fills.close();
  }

  #draw(keys, noneText) {
    if (keys.length === 0) return el('p', { class: 'note' }, noneText);
    return this.#mark(el('ul', {}, ...keys.map((key) => el('li', { title: key }, linkToGrain(this.#type.name, key, key)))));
  }

  #mark(list) {
    for (const item of list.querySelectorAll('li')) setAttribute(item.firstChild, 'aria-current', item.title === this.#key ? 'page' : null);
    return list;
  }
}

/** Reads the incomplete indexes, each with a page of the grains that it lacks. Without a chosen index, all count. */
async function readIncomplete(type, chosen) {
  const indexes = await read(grainPath([type, 'indexes']));
  return Promise.all(indexes
    .filter(({ name, state, unindexed }) => name === (chosen ?? name) && (state !== 'Ready' || unindexed > 0))
    .map(async (index) => ({ ...index, lacking: await read(grainPath([type, 'indexes', index.name, 'unindexed'], { limit: unindexedShown })) })));
}

/** The number of grains is unknown, so a fill has no percentage. */
function showFills(type, indexes) {
  return el('ul', { class: 'warning notices' }, ...indexes.map(({ name, state, scanned, unindexed, lacking }) =>
    el('li', {},
      state === 'Ready' ? null : `The index ${name} is ${state.toLowerCase()}: ${plural(scanned, 'grain')} so far. `,
      unindexed > 0 ? `The index ${name} lacks ${plural(unindexed, 'grain')}, for which its getter has failed: ` : null,
      ...lacking.keys.flatMap((key, i) => [i > 0 ? ', ' : null, linkToGrain(type, key, key)]),
      lacking.next ? ', …' : null,
      state === 'Filling' ? el('progress', { 'aria-label': `Filling ${name}` }) : null)));
}

/** Shows nothing once the scan has ended without failures. A failure with the number 0 is one of the purge. */
function showMigration(type, pages) {
  const [{ version, isScanning, scanned, failed }] = pages;
  const work = version > 0 ? `Migrating to version ${version}` : 'Purging retired values';
  return el('ul', { class: 'warning notices' },
    isScanning ? el('li', {}, `${work}: ${plural(scanned, 'grain')} so far.`, el('progress', { 'aria-label': work })) : null,
    failed > 0 ? el('li', {}, `${plural(failed, 'grain')} failed. The replicas try again, at least once an hour.`) : null,
    ...pages.flatMap((page) => page.failures).map(({ key, migration, error }) =>
      el('li', {}, linkToGrain(type, key, key), ` (${migration > 0 ? `migration ${migration}` : 'purge'}): ${error ?? ''}`)));
}
