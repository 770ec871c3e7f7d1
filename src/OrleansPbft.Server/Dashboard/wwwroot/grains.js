// The replicated grains: their types, keys and states, a form for each method, the latest calls, and their costs.

import { ApiError, change, read } from './api.js';
import { byId, el, replace, setAttribute, setText, show } from './dom.js';
import { count, timeOfDay } from './format.js';
import { ProfileTable } from './profile.js';

const refreshMs = 2000;
const shownOperations = 50;
const textTypes = new Set(['String', 'Char', 'Guid', 'DateTime', 'DateTimeOffset', 'DateOnly', 'TimeOnly', 'TimeSpan', 'Uri', 'ClientId']);
const problemTexts = {
  'not-agreed': (call) => `The replicas did not agree on ${call}, so it failed without effect.`,
  'not-finished': (call) => `Too few replicas could finish ${call}, so it failed without effect.`,
  outvoted: (call, replica) => `Replica ${replica} was outvoted on ${call}, and applied the agreed outcome.`,
  abandoned: (call, replica) => `Replica ${replica} could not finish ${call}.`,
};

export class GrainsPanel {
  #types = null; // the grain types; null until they are first requested
  #keys = [];
  #profile = new ProfileTable((action) => this.#attempt(action));
  #problems = ''; // the listed problems, as JSON
  #newest = null; // identifies the newest listed operation, by its sequence number and its position in the batch
  #sequence = null; // the sequence number whose message diagram (trace) is shown

  /**
   * on.pick(sequence) shows the trace of a sequence number. on.types(names) is called once the types are known, and
   * on.used(type, key) when the user has chosen or called a grain.
   */
  constructor(on) {
    this.on = on;
    this.type = byId('grain-type');
    this.key = byId('grain-key');
    this.type.addEventListener('change', () => this.#attempt(() => this.#showType()));
    this.key.addEventListener('change', () => this.#choose(this.key.value));
    byId('grain-more').addEventListener('click', () => this.#attempt(() => this.#showKeys(this.#keys.at(-1))));
  }

  /** Shows the panel if the cluster has grains. */
  async update(services) {
    if (this.#types !== null || !services.split(',').includes('Grains')) return;
    this.#types = [];
    show(byId('grains'), true);
    await this.#attempt(async () => {
      try {
        this.#types = await read('/v1/grains');
      } catch (error) {
        this.#types = null; // the next call of update() retries
        throw error;
      }

      replace(this.type, ...this.#types.map((type) => el('option', {}, type.name)));
      this.on.types(this.#types.map((type) => type.name));
      setInterval(() => this.#attempt(() => this.#refresh()), refreshMs);
      await this.#showType();
    });
  }

  /** Lists the recent calls that the replicas did not compute alike. Equal reports are listed once. */
  showProblems(replicas) {
    const reports = replicas.flatMap(({ id, health }) => (health?.callProblems ?? [])
      .filter((problem) => problem && Object.hasOwn(problemTexts, problem.kind))
      .map((problem) => ({ ...problem, replica: id, text: problemTexts[problem.kind](problem.call, id) })));
    const problems = [...Map.groupBy(reports, (report) => report.text).values()].map((same) => same.find((report) => report.cause) ?? same[0]);
    const listed = JSON.stringify(problems);
    if (listed === this.#problems) return; // drawing them again would take the focus from a link
    this.#problems = listed;
    replace(byId('call-problems'), ...problems.map(({ at, text, sequence, replica, cause }) => el('li', {},
      `${timeOfDay(at).slice(0, 8)} ${text} `,
      sequence > 0 ? el('button', { type: 'button', class: 'link', title: 'Show the trace', onclick: () => this.on.pick(sequence) }, `n ${sequence}`) : null,
      cause ? el('div', { class: 'mono' }, `Replica ${replica} says: ${cause}`) : null)));
  }

  /** Lists the grain calls that a batch executed, below that batch's diagram. */
  async showTrace(trace) {
    const sequence = (this.#sequence = trace?.kind === 'request' && this.#types !== null ? trace.sequence : null);
    show(byId('trace-calls'), false);
    if (sequence === null) return;
    await this.#attempt(async () => {
      const operations = await read(`/v1/grains/calls?sequence=${sequence}`);
      if (sequence !== this.#sequence) return;
      replace(byId('trace-call-rows'), ...operations.reverse().flatMap((operation) => operation.calls.map((call) => el('tr', {}, ...cellsOf(call)))));
      show(byId('trace-calls'), operations.length > 0);
    });
  }

  async #attempt(act) {
    try {
      await act();
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.status !== 0) setText(byId('grain-note'), error.message); // status 0 means no response, which the banner reports
    }
  }

  async #showType() {
    const type = this.#types.find((one) => one.name === this.type.value);
    this.key.value = '';
    this.key.placeholder = type.keyType;
    setText(byId('grain-note'), '');
    replace(byId('grain-methods'), ...type.methods.map((method) => this.#formOf(type, method)));
    await Promise.all([this.#showKeys(), this.#showState(), this.#refresh()]);
  }

  async #refresh() {
    await Promise.all([this.#showCalls(), this.#profile.refresh()]);
  }

  async #showCalls() {
    const operations = (await read('/v1/grains/calls')).slice(0, shownOperations);
    const newest = `${operations[0]?.sequence}.${operations[0]?.position}`;
    if (newest === this.#newest) return;
    this.#newest = newest;
    replace(byId('grain-call-rows'), ...operations.flatMap((operation) => operation.calls.map((call, i) =>
      el('tr', {}, el('td', { class: 'faint' }, i === 0 ? timeOfDay(operation.time).slice(0, 8) : ''), el('td', { class: 'number' }, i === 0 ? this.#linkTo(operation) : ''), ...cellsOf(call)))));
    await Promise.all([this.#keys.length <= 100 ? this.#showKeys() : null, this.#showState()]);
  }

  #linkTo(operation) {
    return el('button', { type: 'button', class: 'link', title: `Show the trace. Signed by ${operation.client}`, onclick: () => this.on.pick(operation.sequence) }, `n ${operation.sequence}`);
  }

  async #showKeys(after) {
    const type = this.type.value;
    const page = await read(`/v1/grains/${encodeURIComponent(type)}/keys${after === undefined ? '' : `?after=${encodeURIComponent(after)}`}`);
    if (type !== this.type.value) return;
    this.#keys = after === undefined ? page.keys : [...this.#keys, ...page.keys];
    replace(byId('grain-keys'), ...this.#keys.map((key) => el('li', {}, el('button', { type: 'button', class: 'link', onclick: () => this.#choose(key) }, key))));
    if (this.#keys.length === 0) replace(byId('grain-keys'), el('li', { class: 'faint' }, 'None exists yet.'));
    show(byId('grain-more'), typeof page.next === 'string');
  }

  #choose(key) {
    this.key.value = key;
    this.on.used(this.type.value, key);
    this.#attempt(() => this.#showState());
  }

  async #showState() {
    const [type, key] = [this.type.value, this.key.value];
    if (key === '') return setText(byId('grain-state'), 'Choose or type a key.');
    let text;
    try {
      const state = await read(`/v1/grains/${encodeURIComponent(type)}/state?key=${encodeURIComponent(key)}`);
      text = state === null ? 'Nothing is stored for this key.' : JSON.stringify(state, null, 2);
    } catch (error) {
      if (!(error instanceof ApiError) || error.status !== 400) throw error;
      text = error.message;
    }

    if (type === this.type.value && key === this.key.value) setText(byId('grain-state'), text);
  }

  #formOf(type, method) {
    const inputs = method.parameters.map((parameter) => el('input', { placeholder: parameter.type, spellcheck: 'false', required: !parameter.isOptional && parameter.type !== 'String' }));
    const answer = el('output');
    const call = async (event) => {
      event.preventDefault(); // the Content Security Policy forbids submitting forms
      if (!this.key.reportValidity()) return;
      const given = method.parameters.findLastIndex((parameter, i) => !parameter.isOptional || inputs[i].value !== '') + 1;
      // The arguments are sent as they were typed, because JSON.parse would round large numbers.
      const args = method.parameters.slice(0, given).map((parameter, i) => `"${parameter.name}":${toJson(inputs[i].value, parameter.type)}`);
      const head = JSON.stringify({ grain: type.name, key: this.key.value, call: method.name }).slice(0, -1);
      setText(answer, 'waiting for f + 1 replicas');
      try {
        const done = await change('POST', '/v1/grains', `${head},"args":{${args.join(',')}}}`);
        setAttribute(answer, 'data-problem', null);
        setText(answer, method.result === '' ? 'done' : JSON.stringify(done.answer ?? null));
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        setAttribute(answer, 'data-problem', '');
        setText(answer, error.message);
      }

      this.on.used(this.type.value, this.key.value);
      await this.#attempt(() => this.#refresh());
    };
    return el('form', { 'aria-label': method.name, autocomplete: 'off', onsubmit: call },
      el('button', { type: 'submit', class: method.isReadOnly ? null : 'primary', title: method.isReadOnly ? 'read-only' : null }, method.name),
      ...method.parameters.map((parameter, i) => el('label', {}, parameter.name, inputs[i])), answer);
  }
}

function cellsOf(call) {
  const indent = call.depth === 0 ? '' : `${'\u00a0\u00a0'.repeat(call.depth - 1)}└\u00a0`;
  return [
    el('td', { class: 'mono' }, `${indent}${call.grain}/${call.key}.${call.method}`),
    el('td', { class: 'number' }, count(call.steps)),
    el('td', { class: 'outcome', 'data-problem': typeof call.error === 'string' }, call.error ?? 'done'),
  ];
}

/**
 * Converts a typed argument to JSON. Valid JSON is kept, unless the parameter's type is written as a string. Anything
 * else, such as the name of an enum value, becomes a JSON string.
 */
function toJson(text, type) {
  if (textTypes.has(type)) return JSON.stringify(text);
  try {
    JSON.parse(text);
    return text;
  } catch {
    return JSON.stringify(text);
  }
}
