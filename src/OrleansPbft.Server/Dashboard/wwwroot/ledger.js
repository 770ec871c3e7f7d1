// The panel for the ledger. It shows the ledger's size, the calls that changed a key of the store, and their receipts.

import { ApiError, read, readText } from './api.js';
import { byId, el, replace, setText, show } from './dom.js';
import { bytes, count, time } from './format.js';
import { callReceiptNote, receiptButton } from './receipt.js';

const shownChars = 300; // a call can have hundreds of kilobytes; its receipt has the full text

export class LedgerPanel {
  #clusterId = null;
  #query = null; // the query whose history is shown; responses to earlier queries are ignored

  constructor() {
    this.panel = byId('ledger');
    this.key = byId('history-key');
    byId('history-form').addEventListener('submit', (event) => {
      event.preventDefault(); // the Content Security Policy forbids submitting forms
      this.showHistory(this.key.value);
    });
    this.key.addEventListener('input', () => this.#begin(null)); // the listed calls are those of the earlier key
  }

  /** Shows the panel if the cluster keeps a ledger. */
  update(status) {
    const services = status.service.split(',');
    show(this.panel, services.includes('TransparencyLog'));
    showSize(status.replicas);
    if (status.clusterId === this.#clusterId) return;
    this.#clusterId = status.clusterId;
    this.#begin(null); // clears the history, whose ledger indexes belong to the previous cluster
    show(byId('history-form'), services.includes('KeyValueStore'));
  }

  /**
   * Lists the newest calls that changed a key. The list is not refreshed automatically, because each query may make the
   * silo scan the ledger's whole index.
   */
  showHistory(key) {
    if (this.panel.hidden || key === '') return;
    this.key.value = key;
    this.#begin({ key });
    this.#showPage(this.#query);
  }

  #begin(query) {
    this.#query = query;
    replace(byId('history-rows'));
    for (const id of ['history-table', 'history-more', 'history-none']) show(byId(id), false);
    setText(byId('ledger-problem'), '');
  }

  async #showPage(query, before) {
    const more = byId('history-more');
    more.disabled = true; // a second click would list the page twice
    try {
      const page = await read(`/v1/history?${new URLSearchParams(before === undefined ? query : { ...query, before })}`);
      if (query !== this.#query) return;
      const rows = byId('history-rows');
      rows.append(...page.entries.map(row));
      show(byId('history-table'), rows.hasChildNodes());
      show(byId('history-none'), !rows.hasChildNodes());
      show(more, typeof page.next === 'number');
      more.onclick = () => this.#showPage(query, page.next);
      setText(byId('ledger-problem'), '');
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (query === this.#query) setText(byId('ledger-problem'), error.message);
    } finally {
      more.disabled = false;
    }
  }
}

/** Shows the ledger's size at the most advanced replica, from which the silo also reads the histories. */
function showSize(replicas) {
  const [ledger] = replicas.map((replica) => replica.health?.storage?.ledger).filter(Boolean).toSorted((a, b) => b.count - a.count);
  if (!ledger) return;
  const retained = ledger.count - ledger.first;
  setText(byId('ledger-size'), `${count(retained)} ${retained === 1 ? 'entry takes' : 'entries take'} ${bytes(ledger.sizeBytes)} of ${bytes(ledger.retentionBytes)}. ${
    ledger.first > 0 ? `Those before entry ${ledger.first} are no longer retained.` : 'Beyond that, the oldest are dropped.'}`);
}

function row(entry) {
  const isErased = typeof entry.call !== 'string';
  return el('tr', {},
    el('th', { scope: 'row', class: 'number' }, String(entry.index)),
    el('td', {}, receiptButton(entry.index, byId('ledger-problem'), () => fetchReceipt(entry.index))),
    el('td', { class: isErased ? 'call faint' : 'call mono' }, isErased ? 'erased' : shorten(entry.call)),
    el('td', { class: 'result mono' }, shorten(entry.result ?? '')),
    el('td', { class: 'mono', title: entry.client }, entry.client.slice(0, 8)),
    el('td', { class: 'faint', title: entry.time }, time(entry.time)));
}

function shorten(text) {
  return text.length > shownChars ? `${text.slice(0, shownChars)}…` : text;
}

async function fetchReceipt(index) {
  return { text: await readText(`/v1/receipts/${index}`), name: String(index), title: `The receipt of entry ${index}`, note: callReceiptNote };
}
