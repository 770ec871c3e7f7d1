// Lists the events of the replicas, newest first.

import { byId, el, replace, setAttribute, show } from './dom.js';
import { time } from './format.js';

const kept = 300;
const signs = { info: '·', warning: '▲', fault: '◆' };
const ranks = { info: 0, warning: 1, fault: 2 };

export class EventLog {
  #events = [];
  #least = 0;
  #waiting = false;

  constructor() {
    this.list = byId('event-list');
    byId('event-severity').addEventListener('change', (event) => {
      this.#least = ranks[event.target.value] ?? 0;
      this.#draw();
    });
  }

  /** Forgets all events, because a restarted silo counts its events from 1 again. */
  clear() {
    this.#events = [];
    this.#draw();
  }

  /** Adds the events that are not in the list yet. */
  merge(events) {
    const known = new Set(this.#events.map((event) => event.id));
    this.#events.push(...events.filter((event) => !known.has(event.id)));
    this.#events.sort((a, b) => b.id - a.id);
    this.#events.length = Math.min(this.#events.length, kept);
    this.#draw();
  }

  /** Adds an event, unless it is already in the list, as can happen after a reconnection. */
  add(event) {
    if (this.#events.some((one) => one.id === event.id)) return;
    this.#events.unshift(event);
    this.#events.length = Math.min(this.#events.length, kept);
    if (this.#waiting) return;
    this.#waiting = true; // a view change makes dozens of events at once, which are drawn together
    requestAnimationFrame(() => {
      this.#waiting = false;
      this.#draw();
    });
  }

  #draw() {
    const shown = this.#events.filter((event) => (ranks[event.severity] ?? 0) >= this.#least);
    const known = new Map(Array.from(this.list.children, (node) => [node.dataset.id, node]));
    replace(this.list, ...shown.map((event) => known.get(String(event.id)) ?? draw(event)));
    show(byId('event-none'), shown.length === 0);
    setAttribute(this.list, 'aria-busy', null);
  }
}

function draw(event) {
  return el('li', { 'data-id': event.id, 'data-severity': event.severity, 'data-kind': event.kind },
    el('span', { class: 'when', title: event.at }, time(event.at)),
    el('span', { class: 'sign', 'aria-hidden': 'true' }, signs[event.severity] ?? '·'),
    el('span', { class: 'what' }, event.severity === 'info' ? null : el('span', { class: 'unseen' }, `${event.severity}: `), event.text));
}
