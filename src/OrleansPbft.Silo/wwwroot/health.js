// Shows journals, links and sessions, for an operator who looks for the cause of a problem.

import { readIfAny } from './api.js';
import { byId, el, replace, setText, show } from './dom.js';
import { bytes, count, duration } from './format.js';

export class HealthView {
  #isFederation = false;

  /** Asks for the journals, and in a federation for the links. */
  async refresh() {
    const [journals, links] = await Promise.all([readIfAny('/v1/journal'), this.#isFederation ? readIfAny('/v1/links') : null]);
    showJournals(journals);
    showLinks(links);
  }

  update(status) {
    const isFederation = status.replicas.length < status.n;
    if (isFederation !== this.#isFederation) {
      this.#isFederation = isFederation;
      this.refresh().catch(() => {}); // app.js asks again in a few seconds, and the banner shows if the silo does not answer
    }

    replace(byId('session-rows'), ...status.replicas.map((replica) => row(
      replica.id, count(replica.sessions), count(replica.pending), count(replica.inFlight), count(replica.refusedBusy),
      count(sum(replica.rejected)), count(sum(replica.ignored)), count(replica.accusations))));
  }
}

function showJournals(journals) {
  const items = journals?.items ?? [];
  show(byId('journal-table'), items.length > 0);
  setText(byId('journal-note'), items.length > 0 ? '' : 'No journal is kept (Durability=None). The state of the replicas is lost when the process ends.');
  replace(byId('journal-rows'), ...items.map((journal) => row(
    journal.replica, bytes(journal.bytes), count(journal.segments), count(journal.flushes), duration(journal.flushP50Us), duration(journal.flushP99Us))));
}

function showLinks(links) {
  show(byId('link-table'), links !== null);
  setText(byId('link-note'), links === null ? 'There are no links, because all replicas are in this process.' : '');
  replace(byId('link-rows'), ...(links ?? []).map((link) => {
    const line = row(link.peer, link.address, link.isSending ? 'open' : 'closed', link.isReceiving ? 'open' : 'closed', bytes(link.queuedBytes), count(link.dropped));
    line.append(el('td', {}, [link.problem, link.refusal].filter(Boolean).join(' ')));
    return line;
  }));
}

function row(head, ...cells) {
  return el('tr', {}, el('th', { scope: 'row' }, String(head)), ...cells.map((cell) => el('td', { class: 'number' }, String(cell))));
}

function sum(counts) {
  return Object.values(counts ?? {}).reduce((all, one) => all + one, 0);
}
