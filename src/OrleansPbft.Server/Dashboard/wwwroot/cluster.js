// Shows the status of the replicas: the tiles for the quorum and the view, and the table with a row for each replica.

import { byId, el, replace, setAttribute, setText, show } from './dom.js';
import { count, list, plural, shortDigest } from './format.js';

/** A symbol for each state, for people who cannot tell the colours apart. */
const signs = {
  Normal: '●',
  ViewChanging: '◐',
  Behind: '◔',
  Diverged: '≠',
  Split: '≠',
  OutOfSpace: '▣',
  Inactive: '◌',
  Halted: '✕',
  Silent: '○',
  Unreachable: '○',
};

/**
 * True if a replica counts towards the quorum. A replica with an injected fault does not, even if it reports that it is
 * ready.
 */
export function works(replica) {
  return Boolean(replica.health?.isReady) && !replica.fault;
}

/**
 * Describes all n replicas, in the order of their ids. The status lacks the replicas of other organisations, so their
 * state comes from what this silo's replica reports about its peers.
 */
export function seats(status) {
  const known = new Map(status.replicas.map((replica) => [replica.id, replica]));
  const heard = new Map((status.replicas[0]?.health?.peers ?? []).map((peer) => [peer.id, peer.state]));
  return Array.from({ length: status.n }, (_, id) => {
    const replica = known.get(id);
    if (!replica) return { id, working: heard.get(id) === 'Available', word: heard.get(id) ?? 'unknown' };
    const word = replica.fault ? `${replica.state}, made ${replica.fault}` : works(replica) ? replica.state : `${replica.state}, not ready`;
    return { id, working: works(replica), word };
  });
}

/** Compares state digests. Only replicas at the same sequence number can be compared. In each such group the most frequent digest counts as right. */
export function compareDigests(replicas) {
  const groups = Map.groupBy(replicas.filter((replica) => replica.stateDigest), (replica) => replica.lastExecuted);
  const verdicts = new Map();
  for (const group of groups.values()) {
    const byDigest = Map.groupBy(group, (replica) => replica.stateDigest);
    const most = Math.max(...Array.from(byDigest.values(), (same) => same.length));
    for (const same of byDigest.values()) {
      const verdict = group.length === 1 ? 'alone' : same.length === most ? 'equal' : 'different';
      for (const replica of same) verdicts.set(replica.id, verdict);
    }
  }

  return verdicts;
}

export class ClusterView {
  #rows = new Map();
  #shape = '';

  /** Shows a new status. */
  update(status) {
    this.#showQuorum(status, seats(status));
    this.#showView(status);
    this.#showTable(status);
  }

  #showQuorum(status, all) {
    const up = all.filter((seat) => seat.working).length;
    const members = status.replicas.filter((replica) => replica.member);
    // Among members, an accused replica counts as a fault. In a local cluster, the faults are the injected ones.
    const accused = all.filter((seat) => members.some((replica) => replica.health?.peers.some((peer) => peer.id === seat.id && peer.isAccused)));
    const spare = Math.min(up - status.quorum, members.length > 0 ? Math.max(0, status.faultTolerance ?? Infinity) : Infinity);
    setText(byId('quorum-left'), spare >= 0 ? spare : 'no');
    setText(byId('quorum-left-unit'), spare >= 0 ? 'more may fail' : 'quorum');
    setText(byId('quorum-detail'), spare >= 0
      ? `${up} of ${status.n} replicas work, ${status.quorum} are a quorum${accused.length > 0 ? `. Accused of a fault: ${list(accused.map((seat) => `replica ${seat.id}`))}` : ''}`
      : `Fewer than ${status.quorum} of ${status.n} replicas work together${members.length > 0 ? ', as far as this silo can see' : ''}. The cluster may stop or give wrong answers`);
    const why = members.some((replica) => replica.health?.membershipTableProblem) ? 'the membership table has a problem' : 'no quorum of sound replicas would remain';
    const safe = members.filter((replica) => status.safeToStop.includes(replica.id)).map((replica) => replica.member);
    setText(byId('quorum-stop'), members.length === 0 ? ''
      : members.length === 1 ? `This silo is ${safe.length > 0 ? 'safe to stop' : `not safe to stop: ${why}`}`
        : safe.length > 0 ? `Safe to stop, one at a time: ${list(safe)}` : `No silo is safe to stop: ${why}`);
    setAttribute(byId('quorum'), 'data-level', spare < 0 ? 'bad' : spare === 0 && status.f > 0 ? 'warn' : 'good');

    const pips = byId('pips');
    if (pips.childElementCount !== all.length) {
      replace(pips, ...all.map((seat) => el('li', { class: 'pip' }, el('span', { 'aria-hidden': 'true' }, String(seat.id)), el('span', { class: 'unseen' }))));
    }

    all.forEach((seat, index) => {
      const pip = pips.children[index];
      const words = `Replica ${seat.id}: ${seat.word}${seat.id === status.primary ? ', primary' : ''}`;
      setAttribute(pip, 'data-works', seat.working);
      setAttribute(pip, 'data-primary', seat.id === status.primary ? '' : null);
      setAttribute(pip, 'title', words);
      setText(pip.lastElementChild, words);
    });
  }

  #showView(status) {
    setText(byId('view-number'), count(status.view));
    const changing = status.replicas.filter((replica) => replica.state === 'ViewChanging');
    setText(byId('view-detail'), changing.length > 0
      ? `${plural(changing.length, 'replica')} changing the view`
      : `led by replica ${status.primary}`);
    const executed = Math.max(0, ...status.replicas.map((replica) => replica.lastExecuted));
    const stable = Math.max(0, ...status.replicas.map((replica) => replica.stableCheckpoint));
    setText(byId('view-more'), `executed n ${count(executed)}, stable n ${count(stable)}`);
    setAttribute(byId('view'), 'data-level', changing.length > 0 ? 'warn' : null);
  }

  #showTable(status) {
    const body = byId('replica-rows');
    const shape = status.replicas.map((replica) => replica.id).join();
    if (this.#shape !== shape) {
      // Rows are made only once for each set of replicas, so that a focused row keeps the focus.
      this.#shape = shape;
      this.#rows = new Map(status.replicas.map((replica) => [replica.id, new ReplicaRow(replica.id)]));
      replace(body, ...[...this.#rows.values()].flatMap((row) => [row.summary, row.detail]));
    }

    const verdicts = compareDigests(status.replicas);
    const newest = Math.max(...status.replicas.map((replica) => replica.lastExecuted));
    for (const replica of status.replicas) {
      this.#rows.get(replica.id).update(replica, { primary: replica.id === status.primary, verdict: verdicts.get(replica.id), newest });
    }

    const elsewhere = status.n - status.replicas.length;
    setText(byId('replica-note'), elsewhere > 0 ? `${plural(elsewhere, 'replica')} at other organisations' silos. See the links below.` : '');
  }
}

/** The row of one replica, and its details. */
class ReplicaRow {
  constructor(id) {
    const cell = (name) => el('td', { class: name });
    this.cells = { state: cell('state'), view: cell('number'), executed: cell('number'), stable: cell('number'), digest: cell('digest') };
    this.lag = el('span', { class: 'lag' });
    this.executed = el('span');
    this.cells.executed.append(this.executed, this.lag);
    this.badge = el('span', { class: 'badge', title: 'primary of the current view' }, 'primary');
    this.fault = el('span', { class: 'badge fault' });
    this.state = el('span');
    this.cells.state.append(this.state, this.fault);
    this.button = el('button', {
      type: 'button', class: 'plain row-name', 'aria-expanded': 'false', 'aria-controls': `replica-${id}-detail`, onclick: () => this.#toggle(),
    }, el('span', { class: 'unseen' }, 'Replica '), String(id));
    this.summary = el('tr', { id: `replica-${id}` }, el('th', { scope: 'row' }, this.button, this.badge), ...Object.values(this.cells));
    this.text = el('div', { class: 'detail' });
    this.detail = el('tr', { id: `replica-${id}-detail`, hidden: true }, el('td', { colspan: '6' }, this.text));
  }

  update(replica, { primary, verdict, newest }) {
    show(this.badge, primary);
    setAttribute(this.summary, 'data-works', works(replica));
    // A replica with an injected fault may still report the state Normal. The row then shows only the fault.
    const isFault = Boolean(replica.fault);
    setText(this.state, `${signs[replica.state] ?? '?'} ${replica.state}`);
    show(this.state, !(isFault && replica.state === 'Normal'));
    show(this.fault, isFault);
    setText(this.fault, replica.fault ?? '');
    setAttribute(this.fault, 'title', isFault ? `${replica.state}, injected fault: ${replica.fault}` : null);
    setText(this.cells.view, count(replica.view));
    setText(this.executed, count(replica.lastExecuted));
    const lag = newest - replica.lastExecuted;
    setText(this.lag, lag > 0 ? ` −${count(lag)}` : '');
    setAttribute(this.lag, 'title', lag > 0 ? `${count(lag)} behind the replica that is furthest` : null);
    setText(this.cells.stable, count(replica.stableCheckpoint));
    const [sign, words] = { equal: ['=', 'equal to the others'], different: ['≠', 'differs from the others'] }[verdict]
      ?? ['·', 'cannot be compared, because no other replica is at this sequence number'];
    setText(this.cells.digest, `${sign} ${shortDigest(replica.stateDigest)}`);
    setAttribute(this.cells.digest, 'data-verdict', verdict ?? 'alone');
    setAttribute(this.cells.digest, 'title', `${words}; ${replica.stateDigest || 'not known'}`);
    this.replica = replica;
    if (!this.detail.hidden) this.#showDetail();
  }

  #toggle() {
    const open = this.detail.hidden;
    this.detail.hidden = !open;
    this.button.setAttribute('aria-expanded', String(open));
    if (open) this.#showDetail();
  }

  #showDetail() {
    const replica = this.replica;
    const counters = (title, counts) => {
      const entries = Object.entries(counts ?? {}).filter(([, number]) => number > 0);
      return entries.length === 0 ? [] : [`${title}: ${list(entries.map(([reason, number]) => `${reason} ${count(number)}`))}.`];
    };
    const lines = [
      ...(replica.health ? [replica.health.detail] : []),
      `${plural(replica.pending, 'request')} waiting, ${count(replica.inFlight)} in flight, ${plural(replica.sessions, 'session')} open, `
        + `${count(replica.refusedBusy)} refused as busy.`,
      replica.stateDigest ? `State digest ${replica.stateDigest}.` : 'State digest not known.',
      ...(replica.haltedBecause ? [`It does not vote: ${replica.haltedBecause}`] : []),
      ...counters('Envelopes dropped', replica.rejected),
      ...counters('Inputs ignored', replica.ignored),
    ];
    if (replica.accusations > 0) lines.push(`Caught others ${plural(replica.accusations, 'time')}; the newest evidence:`);
    const evidence = (replica.evidence ?? []).map((sentence) => el('li', {}, sentence));
    const key = JSON.stringify([lines, replica.evidence]);
    if (this.shown === key) return;
    this.shown = key;
    replace(this.text, ...lines.map((line) => el('p', {}, line)), evidence.length > 0 ? el('ul', {}, ...evidence) : null);
  }
}
