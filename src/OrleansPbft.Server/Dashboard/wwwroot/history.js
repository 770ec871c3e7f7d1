// Shows one grain's history, newest first: who changed what, and the receipt of each entry.

import { ApiError, grainPath, read, readText } from './api.js';
import { byId, el, replace, setText, show } from './dom.js';
import { list, shortDigest, time, visible, visibleKey } from './format.js';
import { findEntry } from './history-search.js';
import { Pages } from './pages.js';
import { callReceiptNote, offerOnClick, receiptButton } from './receipt.js';
import { linkToGrain } from './routes.js';
import { isRecord, showKey, showText, showValue } from './values.js';

const pageSize = 10;
const causes = { OneWayCall: 'as a one-way call', Reminder: 'for the reminder', StreamItem: 'for an item of the stream', OutboxCallback: 'for the answer to the request', Upgrade: 'because of an upgrade' };
const noteTexts = {
  Deleted: 'The call deleted the grain.',
  ErasedHistory: 'The call erased the earlier history.',
  FollowsGap: 'Earlier changes may be missing, because the history was off.',
  Continued: 'The next entry has more of this call.',
  Abridged: 'There was no room for all changes and events, or an upgrade has removed some.',
  CallerRevoked: 'The caller had lost its rights when the call ran.',
};

export class HistoryPanel {
  #pages = new Pages(byId('grain-history'), 'Older entries');
  #context;
  #read = null; // fetches a page of the open grain's history
  #search = null; // the latest search; the results of earlier ones are ignored
  #found = null; // the number of the entry with which the list begins; null for the newest
  #sets = []; // the names of the grain's sets, whose elements have no values

  /** context() returns { user, clusterId, hasLedger }. */
  constructor(context) {
    this.#context = context;
    byId('history-search').addEventListener('submit', (event) => {
      event.preventDefault(); // the Content Security Policy forbids submitting forms
      this.#goTo(Object.fromEntries(new FormData(event.target)));
    });
  }

  open(type, key) {
    this.#sets = type.collections.filter(({ isDictionary, parts }) => !isDictionary && parts.length > 0).map(({ name }) => name);
    setText(byId('history-problem'), '');
    show(byId('proof-parts'), type.keepsHistory && this.#context().hasLedger);
    show(byId('history-search'), type.keepsHistory);
    this.#read = (query) => read(grainPath([type.name, 'history'], { key, ...query }));
    this.#search = null;
    setText(byId('history-found'), '');
    if (type.keepsHistory) this.#list(null);
    else this.#pages.close(`${type.name} keeps no history. To see who changes its grains, give its class `, el('code', {}, '[KeepHistory]'), '.');
  }

  refresh() {
    return this.#pages.refresh();
  }

  #list(found) {
    this.#found = found;
    return this.#pages.open((after) => (after === undefined ? this.#readFirstPage() : this.#read({ after, limit: pageSize })), (pages) => this.#draw(pages));
  }

  /** The page grows as far as needed, so that new entries do not push out one whose details are open. */
  async #readFirstPage() {
    const oldestOpen = Math.min(...Array.from(byId('grain-history').querySelectorAll('details[open]'), ({ dataset }) => parseInt(dataset.id, 10)));
    const [read, page] = [this.#read, await this.#read({ after: this.#found === null ? undefined : this.#found + 1, limit: pageSize })];
    while (page.next > oldestOpen) {
      const older = await read({ after: page.next, limit: Math.min(page.next - oldestOpen, 100) });
      Object.assign(page, { entries: [...page.entries, ...older.entries], next: older.next });
    }

    return page;
  }

  /** Begins the list with the entry that a search finds. An empty search leads back to the newest. */
  async #goTo(search) {
    const result = byId('history-found');
    const sought = [search.callId && `with the call id ${visibleKey(search.callId)}`, search.until && `at or before ${time(search.until)}`].filter(Boolean).join(' ');
    const isWanted = () => search === this.#search;
    this.#search = search;
    setText(result, sought && 'Searching…');
    try {
      const found = sought ? await findEntry(this.#read, search, isWanted) : null;
      if (!isWanted()) return;
      const back = el('button', { type: 'button', class: 'link', onclick: () => this.#goTo({}) }, 'Show the newest');
      if (found !== null) replace(result, `Entry ${found} is the newest ${sought}. `, back);
      else if (sought) setText(result, `This history keeps no entry ${sought}. A call that fails leaves none, so try “Find a call” below.`);
      await this.#list(found);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (isWanted()) setText(result, `The search has failed. ${error.message}`);
    }
  }

  #draw(pages) {
    const [newest] = pages;
    const known = new Map();
    const items = pages.flatMap((page) => page.entries).reverse().map((entry) => this.#itemOf(newest, entry, known)).reverse();
    return el('div', {},
      newest.endsWithGap ? note('Later changes may be missing, because the history was off.') : null,
      items.length > 0 ? el('ol', { class: 'history' }, ...items) : note('No entries.'),
      newest.erasedThrough > 0 ? note(`The grain has erased its entries up to ${newest.erasedThrough}.`) : null,
      newest.expiredThrough > 0 ? note(`The entries up to ${newest.expiredThrough} have expired.`) : null);
  }

  /** known has the values that the older entries have set, by name and key. Around an unusual entry they may be out of date. */
  #itemOf(page, entry, known) {
    const { clusterId, hasLedger } = this.#context();
    const notes = (entry.notes ?? 'None').split(', ').filter((name) => name !== 'None').map((name) => noteTexts[name] ?? name);
    if (entry.cluster !== clusterId) notes.push('It is from an earlier cluster. Only the founders vouch for it.');
    if (notes.length > 0) known.clear();
    const changes = (entry.changes ?? [])
      .map((change) => (change.kind === 'Set' && this.#sets.includes(change.name) ? { ...change, kind: 'Added' } : change))
      .flatMap((change) => showChange(change, notes.length > 0 ? new Map() : known));
    return el('li', { 'aria-current': entry.number === this.#found && 'true' },
      el('p', { class: 'entry-head' },
        el('span', { class: 'entry-number' }, String(entry.number)),
        el('strong', {}, [entry.method, ...(entry.reentrantMethods ?? [])].join(', ')),
        el('time', { class: 'faint', datetime: entry.time, title: entry.time }, time(entry.time)),
        hasLedger ? receiptButton(entry.number, byId('history-problem'), () => this.#prove(page, entry)) : null),
      showOrigin(entry),
      ...notes.map(note),
      changes.length > 0 ? el('dl', { class: 'members changed' }, ...changes) : null,
      ...(entry.events ?? []).map((event, i) => el('details', { 'data-id': `${entry.number}.${i}` }, el('summary', {}, 'Published ', showText(event.name)), showValue(event.data ?? null))));
  }

  /** The replicas prove an entry only to a caller who may read it. */
  async #prove({ grain, key }, { number, cluster, sequence, operation, events }) {
    const { user, clusterId } = this.#context();
    try {
      // A class without events may let nobody read them.
      const parts = { values: byId('prove-values').checked, events: byId('prove-events').checked && events?.length > 0 };
      const text = await readText(grainPath([grain, 'history', 'proof']), { key, number, ...parts }, user);
      const shown = ['caller', 'method', 'time', ...Object.keys(parts).filter((part) => parts[part])];
      return { text, name: `${grain}-${number}`, title: `The receipt of entry ${number} of ${grain}/${visible(key)}`, note: `It shows the entry’s ${list(shown)} to whoever gets it.` };
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== 'forbidden' || cluster !== clusterId) throw error;
      suggestCallReceipt(`Entry ${number} of ${grain}/${key} cannot be proven as ${user?.name ?? 'the silo'}. ${error.message}`, number, sequence, operation);
      return null;
    }
  }
}

/** The operator can get the receipt of the outer call. That may reveal more than was ticked, so it needs another click. */
function suggestCallReceipt(refusal, number, sequence, operation) {
  const problem = byId('history-problem');
  const onclick = offerOnClick(problem, async () => ({
    text: await readText(`/v1/receipts/${sequence}/${operation}`),
    name: `call-${sequence}.${operation}`,
    title: `The receipt of the call that led to entry ${number}`,
    note: `This does not prove the entry itself. ${callReceiptNote}`,
  }));
  replace(problem,
    showText(refusal, Infinity),
    ' The receipt of the outer call reveals its arguments and its result, whatever is ticked. ',
    el('button', { type: 'button', class: 'link', onclick }, 'Get the call’s receipt'));
}

function note(text) {
  return el('p', { class: 'note' }, text);
}

function showOrigin({ caller, callId, callingGrain, cause, source }) {
  const signer = caller?.clientName ?? `the key ${shortDigest(caller?.client)}`;
  const [type, ...key] = callingGrain?.split('/') ?? [];
  return el('p', { class: 'origin' },
    ...(caller ? ['by ', el('b', { title: `Signed by ${caller.client}` }, showText(caller.user ?? signer)), caller.user ? `, says ${signer} ` : ' '] : []),
    ...(caller?.relay ? [`(signed by the user, relayed by ${caller.relayName ?? `the key ${shortDigest(caller.relay)}`}) `] : []),
    ...(typeof callId === 'string' ? ['with the call id ', el('span', { class: 'mono' }, showText(callId)), ' '] : []),
    ...(callingGrain ? ['through ', linkToGrain(type, key.join('/')), ' '] : []),
    ...(Object.hasOwn(causes, cause) ? [`${causes[cause]} `, source ? showText(source) : null] : []));
}

function showDigest(digest) {
  return el('span', { class: 'faint', title: digest }, `a large value with the digest ${shortDigest(digest)}`);
}

function showChange({ name, key, kind, value = null, digest }, known) {
  // A value replaces its members, and a member outdates the value that contains it.
  for (const other of known.keys()) if (other.startsWith(`${name}.`) || name.startsWith(`${other}.`)) known.delete(other);
  if (!known.has(name) || kind === 'Cleared') known.set(name, new Map());
  const before = known.get(name).get(JSON.stringify(key));
  const hasValue = kind === 'Set' && !digest;
  known.get(name).set(JSON.stringify(key), hasValue ? value : undefined);

  const row = (path, ...content) => [el('dt', {}, showText(name), ...(key === undefined ? [] : ['[', showKey(key), ']']), path ? showText(path) : null), el('dd', {}, ...content)];
  if (!hasValue) return row('', digest ? showDigest(digest) : el('span', { class: 'faint' }, kind.toLowerCase()));
  return differences(before, value).flatMap(([path, old, now]) =>
    row(path, ...(old === undefined || (typeof old === 'object' && old !== null) ? [] : [el('span', { class: 'old' }, showValue(old), ' → ')]), showValue(now)));
}

/** Lists [path, before, after] for the members that differ. Objects whose members have other names are listed whole. */
function differences(before, after, path = '') {
  const areEqual = (left, right) => JSON.stringify(left) === JSON.stringify(right);
  if (!isRecord(before) || !isRecord(after) || areEqual(before, after) || !areEqual(Object.keys(before), Object.keys(after))) return [[path, before, after]];
  return Object.keys(after).filter((name) => !areEqual(before[name], after[name])).flatMap((name) => differences(before[name], after[name], `${path}.${name}`));
}
