// The table of what each grain method costs. The silo reports running totals, and the page computes means and shares.

import { ignoreSilence, read } from './api.js';
import { byId, el, replace, setText, show } from './dom.js';
import { bytes, count, duration, time } from './format.js';

const counters = ['calls', 'seconds', 'steps', 'bytesWritten'];
const orders = {
  time: (row) => row.seconds,
  calls: (row) => row.calls,
  'time per call': (row) => row.seconds / row.calls,
  'steps per call': (row) => row.steps / row.calls,
  'written per call': (row) => row.bytesWritten / row.calls,
  'most steps ever': (row) => row.maxSteps,
};

export class ProfileTable {
  #profile = null; // the silo's latest report
  #baseline = null; // the report at the click on "Count from now", and the time of that click; null for none

  constructor() {
    this.order = byId('profile-order');
    replace(this.order, ...Object.keys(orders).map((name) => el('option', {}, name)));
    this.order.addEventListener('change', () => this.#draw());
    byId('profile-reset').addEventListener('click', () => ignoreSilence(() => this.#reset()));
  }

  async refresh() {
    const profile = await read('/v1/grains/profile');
    if (JSON.stringify(profile) === JSON.stringify(this.#profile)) return; // drawing again would lose selected text
    if (profile.since !== this.#baseline?.since) this.#baseline = null; // a restarted silo counts from zero
    this.#profile = profile;
    this.#draw();
  }

  async #reset() {
    await this.refresh();
    this.#baseline = { ...this.#profile, clickedAt: Date.now() };
    this.#draw();
  }

  #draw() {
    if (this.#profile === null) return;
    const before = new Map(this.#baseline?.methods.map((row) => [idOf(row), row]));
    const rank = orders[this.order.value];
    const rows = this.#profile.methods
      .map((row) => subtract(row, before.get(idOf(row))))
      .filter((row) => row.calls > 0)
      .sort((first, second) => rank(second) - rank(first));
    const allSeconds = rows.reduce((sum, row) => sum + row.seconds, 0);
    setText(byId('profile-since'), time(this.#baseline?.clickedAt ?? this.#profile.since));
    replace(byId('profile-rows'), ...rows.map((row) => rowOf(row, allSeconds)));
    show(byId('profile-none'), rows.length === 0);
  }
}

function idOf(row) {
  return `${row.kind} ${row.method}`;
}

function subtract(row, earlier) {
  return { ...row, ...Object.fromEntries(counters.map((name) => [name, row[name] - (earlier?.[name] ?? 0)])) };
}

function rowOf(row, allSeconds) {
  const numbers = [
    count(row.calls),
    duration(row.seconds * 1e6),
    `${count(allSeconds > 0 ? (100 * row.seconds) / allSeconds : 0)} %`,
    duration((row.seconds * 1e6) / row.calls),
    count(row.steps / row.calls),
    bytes(Math.round(row.bytesWritten / row.calls)),
    count(row.maxSteps),
  ];
  return el('tr', {},
    el('td', { class: 'mono' }, row.method),
    el('td', {}, row.kind),
    ...numbers.map((text) => el('td', { class: 'number' }, text)),
    el('td', { class: 'mono profile-key', title: row.maxStepsKey }, row.maxStepsKey));
}
