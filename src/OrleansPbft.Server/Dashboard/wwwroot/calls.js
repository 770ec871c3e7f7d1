// The recent grain calls, the calls that the replicas did not compute alike, and the quarantines.

import { grainPath, read } from './api.js';
import { byId, el, replace, setText, tableOf } from './dom.js';
import { count, list, shortDigest, time, visibleKey } from './format.js';
import { Pages } from './pages.js';
import { linkToGrain, linkToTrace } from './routes.js';
import { showText, showValue } from './values.js';

const shownOperations = 50;
const problemTexts = {
  'not-agreed': (call) => `The replicas did not agree on ${call}, so it failed without effect.`,
  'not-finished': (call) => `Too few replicas could finish ${call}, so it failed without effect.`,
  outvoted: (call, replica) => `Replica ${replica} was outvoted on ${call}, and applied the agreed outcome.`,
  abandoned: (call, replica) => `Replica ${replica} could not finish ${call}.`,
};

export class CallsView {
  #recent = new Pages(byId('grain-calls'), 'Older calls');
  #found = new Pages(byId('call-found'));
  #ofTrace = new Pages(byId('trace-calls'));
  #problems = ''; // the listed problems, as JSON

  constructor() {
    byId('calls-reads').addEventListener('change', () => this.#listRecent());
    byId('call-search').addEventListener('submit', (event) => {
      event.preventDefault(); // the Content Security Policy forbids submitting forms
      const { callId, caller } = Object.fromEntries(new FormData(event.target));
      this.#found.open(() => findCall(callId, caller), ([found]) => showFound(callId, caller, found), 'Searching…');
    });
    this.#listRecent();
  }

  #listRecent() {
    const hasReads = byId('calls-reads').checked;
    this.#recent.open(
      async (skipped = 0) => {
        const all = (await read('/v1/grains/calls')).filter(({ isReadOnly }) => hasReads || !isReadOnly);
        const end = skipped + shownOperations;
        return { operations: all.slice(0, end), next: all.length > end ? end : null };
      },
      (pages) => showCalls(pages.at(-1).operations) ?? el('p', { class: 'note' }, `This silo has tried no ${hasReads ? 'call' : 'write'} yet.`));
  }

  refresh() {
    return this.#recent.refresh();
  }

  /** Lists the grain calls that a batch executed, below that batch's diagram. */
  showTrace(trace) {
    if (trace?.kind === 'request') this.#ofTrace.open(() => read(`/v1/grains/calls?sequence=${trace.sequence}`), ([operations]) => showCalls(operations.toReversed()));
    else this.#ofTrace.close();
  }

  /** Equal reports of several replicas are listed once. */
  showProblems(replicas) {
    const reports = replicas.flatMap(({ id, health }) => (health?.callProblems ?? [])
      .filter((problem) => problem && Object.hasOwn(problemTexts, problem.kind))
      .map((problem) => ({ ...problem, replica: id, text: problemTexts[problem.kind](problem.call, id) })));
    const problems = [...Map.groupBy(reports, (report) => report.text).values()].map((same) => same.find((report) => report.cause) ?? same[0]);
    const quarantines = describeQuarantines(replicas);
    const listed = JSON.stringify([problems, quarantines]);
    if (listed === this.#problems) return; // drawing them again would take the focus from a link
    this.#problems = listed;
    setText(byId('problem-count'), problems.length + quarantines.length || '');
    replace(byId('call-problems'),
      ...quarantines.map((text) => el('li', {}, showText(text))),
      ...problems.map(({ at, text, sequence, replica, cause }) => el('li', {},
        showText(`${time(at)} ${text} `),
        sequence > 0 ? linkToTrace(sequence) : null,
        cause ? el('div', { class: 'mono' }, `Replica ${replica} says: ${cause}`) : null)));
  }
}

function describeQuarantines(replicas) {
  const reports = replicas.flatMap(({ id, health }) => (health?.quarantines ?? []).filter(Boolean).map(({ calls, hasHung, isOnlyForReads, until }) => ({
    id,
    text: `${isOnlyForReads ? 'unordered reads of ' : ''}${calls ?? 'some calls'}, because ${hasHung ? 'a call has hung' : 'the process ended during a call'}. ${
      until ? `It ends at ${time(until)}.` : 'That call still hangs.'}`,
  })));
  return [...Map.groupBy(reports, ({ text }) => text)].map(([text, same]) => `In quarantine at replica ${list(same.map(({ id }) => id))}: ${text}`);
}

/** The outcomes last as long as the ids. Only a recent call also shows its grains, and the name of a server's user. */
async function findCall(id, caller) {
  const [outcomes, recent] = await Promise.all([read(grainPath(['outcomes'], { id, caller: caller || undefined })), read('/v1/grains/calls')]);
  return { outcomes, operations: recent.filter(({ callId }) => callId === id) };
}

function showFound(id, caller, { outcomes, operations }) {
  const call = ['the call id ', el('span', { class: 'mono' }, showText(visibleKey(id)))];
  if (outcomes.length + operations.length === 0) {
    return el('p', { class: 'note' }, 'Nothing is recorded under ', ...call, ' for the silo’s key, the named keys', caller ? ` or ${visibleKey(caller)}` : ' or the recent calls',
      '. That proves nothing: the call may still run, or its id may have expired. The history of its grain can have it for longer.',
      caller ? null : ' If a server has called for a user, give that user’s name.');
  }

  return el('div', {},
    ...outcomes.map(({ client, user, outcome: { status, result, reason } }) => el('div', {},
      el('strong', { class: status === 'Done' ? null : 'failure' }, status === 'Done' ? 'Done' : 'Failed, and changed nothing'), ': ', ...call, ' of ',
      ...(user ? [showText(user), ', says '] : []), showCaller({ caller: client }), '. ',
      ...(reason ? [showText(reason)] : result === undefined || result === null ? [] : ['It has returned ', showValue(result)]))),
    operations.length > 0 ? el('div', { class: 'scroll calls' }, showCalls(operations)) : null);
}

function showCalls(operations) {
  return operations.length === 0 ? null : tableOf(['time', 'trace', 'caller', 'call id', 'call', 'steps', 'outcome'], operations.flatMap((operation) => operation.calls.map((call, i) => [
    ...(i === 0 ? [time(operation.time), linkToTrace(operation.sequence), showCaller(operation), showCallId(operation)] : ['', '', '', '']),
    el('span', { class: 'call mono' }, call.depth === 0 ? '' : `${'\u00a0\u00a0'.repeat(call.depth - 1)}└\u00a0`, linkToGrain(call.grain, call.key), showText(`.${call.method}`)),
    count(call.steps),
    typeof call.error === 'string' ? el('span', { class: 'failure' }, showText(call.error)) : 'done',
  ])));
}

function showCallId({ callId }) {
  return typeof callId === 'string' ? el('span', { class: 'mono' }, showText(callId)) : '';
}

function showCaller({ caller }) {
  if (!caller) return el('span', { class: 'faint' }, 'scheduled');
  return /^[0-9a-f]{32}$/.test(caller) ? el('span', { class: 'mono', title: caller }, shortDigest(caller)) : showText(caller);
}
