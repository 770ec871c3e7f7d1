// Shows the size of the state, the journals, the links and the client sessions, for an operator who looks for the cause
// of a problem.

import { readIfAny } from './api.js';
import { byId, el, replace, setText, show } from './dom.js';
import { bytes, count, duration } from './format.js';

export class HealthView {
  #isFederation = false;

  /** Fetches the figures of the journals and the links. Only a federation has links. */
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

    showState(status.replicas);
    replace(byId('session-rows'), ...status.replicas.map((replica) => row(
      replica.id, count(replica.sessions), count(replica.pending), count(replica.inFlight), count(replica.refusedBusy),
      count(sum(replica.rejected)), count(sum(replica.ignored)), count(replica.accusations))));
  }
}

/** Shows the size of the replicated state, and the progress of each state transfer. */
function showState(replicas) {
  const known = replicas.filter((replica) => replica.health?.storage).map(({ id, health }) => ({ id, ...health.storage }));
  if (known.length === 0) return;
  const usual = known.toSorted((a, b) => a.sizeBytes - b.sizeBytes)[known.length >> 1]; // the median, because a replica may be behind
  const transfers = known.filter((one) => one.transferBytes > 0).map((one) =>
    `Replica ${one.id} has ${bytes(one.transferredBytes)} of ${bytes(one.transferBytes)} of the state that it ${one.isDamaged ? 'repairs' : 'fetches'}.`);
  setText(byId('state-note'), [`The state takes ${bytes(usual.sizeBytes)} of ${bytes(usual.quotaBytes)}.`, ...transfers].join(' '));
  show(byId('state-full'), usual.sizeBytes >= usual.quotaBytes);
}

function showJournals(journals) {
  const items = journals?.items ?? [];
  show(byId('journal-table'), items.length > 0);
  setText(byId('journal-note'), items.length > 0 ? '' : 'No journal is kept (Pbft:JournalDirectory is :memory:). The state of the replicas is lost when the process ends.');
  replace(byId('journal-rows'), ...items.map((journal) => row(
    journal.replica, bytes(journal.bytes), count(journal.segments), count(journal.flushes), duration(journal.flushP50Us), duration(journal.flushP99Us))));
}

function showLinks(links) {
  show(byId('link-table'), links !== null);
  setText(byId('link-note'), links === null ? 'There are no links, because these replicas exchange their messages by grain calls.' : '');
  replace(byId('link-rows'), ...(links ?? []).flatMap((link) => {
    const line = row(link.peer, link.address, link.isOpen ? 'open' : 'closed', bytes(link.queuedBytes), count(link.dropped));
    const problem = [link.problem, link.refusal].filter(Boolean).join(' ');
    return problem ? [line, el('tr', {}, el('td', { class: 'problem', colspan: 5 }, problem))] : [line];
  }));
}

function row(head, ...cells) {
  return el('tr', {}, el('th', { scope: 'row' }, String(head)), ...cells.map((cell) => el('td', { class: 'number' }, String(cell))));
}

function sum(counts) {
  return Object.values(counts ?? {}).reduce((all, one) => all + one, 0);
}
