// The list of recent traces, newest first, from which the user picks one. A trace is the recorded message exchange of
// one batch, view change or checkpoint.

import { ApiError, ignoreSilence, read } from './api.js';
import { byId, el, replace, setAttribute, setText, show } from './dom.js';
import { duration, time, visible } from './format.js';
import { marks } from './kinds.js';
import { currentRoute } from './routes.js';

const kept = 60;

/** The interval at which an incomplete trace is reloaded, because more of its messages may still arrive. */
const againMs = 400;
const maxAttempts = 12;

/**
 * While the panel follows the newest trace, it switches at most once in this interval. A busy cluster makes a thousand
 * traces a second.
 */
const followMs = 1500;

const refreshMs = 300;

export class TraceStrip {
  #items = [];
  #selected = null; // the id of the trace that is shown
  #shown = null; // the trace itself
  #filter = '';
  #methods = new Map(); // the first method that each recent batch has called, by sequence number
  #following = true;
  #followTimer = 0;
  #refreshTimer = 0;
  #wanted = currentRoute().trace ?? null; // the URL's fragment can name a trace, as in #n17
  #asking = 0; // numbers the HTTP requests for traces, so that only the latest response is shown

  /** onTrace(trace) gets the trace to draw, or null for none. */
  constructor(onTrace) {
    this.onTrace = onTrace;
    this.list = byId('trace-list');
    this.list.addEventListener('click', (event) => {
      const option = event.target.closest('[role=option]');
      if (option) this.pick(option.dataset.id);
    });
    this.list.addEventListener('keydown', (event) => this.#onKey(event));
    byId('trace-kind').addEventListener('change', (event) => {
      this.#filter = event.target.value;
      this.#items = this.#items.filter(({ kind }) => kind === (this.#filter || kind)); // in case the silo does not answer
      this.#draw();
      ignoreSilence(() => this.refresh());
    });
    byId('follow').addEventListener('click', () => this.follow(!this.#following));
  }

  /** The trace that is drawn; null for none. */
  get shown() {
    return this.#shown;
  }

  /** Loads the list: at the beginning, after a restart, and when the user selects another kind. */
  async refresh() {
    const filter = this.#filter;
    const { items } = await read(`/v1/traces?limit=${kept}${filter ? `&kind=${filter}` : ''}`);
    const called = items.some(lacksMethod) ? await read('/v1/grains/calls') : []; // newest first
    this.#methods = new Map(called.map(({ sequence, calls: [call] }) => [sequence, call && `${call.grain}.${call.method}`]));
    if (filter !== this.#filter) return;
    this.#items = items;
    this.#draw();
    if (items.length === 0) {
      this.#asking++; // a trace that is still being loaded must not come back
      this.#selected = this.#shown = null;
      this.onTrace(null);
    } else if (this.#wanted) {
      const id = this.#wanted;
      this.#wanted = null;
      await this.pick(id);
    } else if (this.#following || this.#selected === null) {
      await this.#load(items[0].id);
    }
  }

  /** Loads the list soon. Several calls at about the same time load it only once. */
  refreshSoon() {
    clearTimeout(this.#refreshTimer);
    this.#refreshTimer = setTimeout(() => this.refresh().catch(() => {}), refreshMs); // the banner shows if the silo does not answer
  }

  /** Adds a trace, or updates it. */
  add(item) {
    const place = this.#items.findIndex((one) => one.id === item.id);
    if (place >= 0) this.#items[place] = item;
    else if (!this.#filter || this.#filter === item.kind) this.#items.unshift(item);
    else return;
    // The silo's event stream skips some traces. If the previous sequence number is missing, reload the whole list
    // after a short delay.
    if (place < 0 && item.kind === 'request' && !this.#items.some((one) => one.kind === 'request' && one.sequence === item.sequence - 1)) this.refreshSoon();
    if (lacksMethod(item) && !this.#methods.has(item.sequence)) this.refreshSoon();
    this.#items.sort(newestFirst);
    this.#items.length = Math.min(this.#items.length, kept);
    this.#drawSoon();
    if (item.id === this.#selected && this.#shown?.id === item.id && !this.#isSame(item)) this.#load(item.id);
    else if (this.#following && !this.#followTimer) {
      if (!this.#shown) this.#load(this.#items[0].id);
      this.#followTimer = setTimeout(() => {
        this.#followTimer = 0;
        if (this.#following && this.#items.length > 0 && this.#items[0].id !== this.#selected) this.#load(this.#items[0].id);
      }, this.#shown ? followMs : 0);
    }
  }

  /** Shows one trace, and stops following the newest. */
  pick(id) {
    this.follow(false);
    if (currentRoute().view === 'protocol') history.replaceState(null, '', `#${id}`);
    return this.#load(id);
  }

  /** Starts or stops showing the newest trace automatically. */
  follow(following) {
    this.#following = following;
    if (following && currentRoute().trace) history.replaceState(null, '', location.pathname);
    setAttribute(byId('follow'), 'aria-pressed', following);
    if (following && this.#items.length > 0 && this.#items[0].id !== this.#selected) this.#load(this.#items[0].id);
  }

  /** Forgets all traces, because the silo was restarted. */
  forget() {
    this.#asking++;
    this.#items = [];
    this.#selected = this.#shown = null;
    this.follow(true);
    this.#draw();
    this.onTrace(null);
  }

  /**
   * True if the shown trace is as up to date as this list item. The anomalies are compared too, because a message
   * counts as missing only some time after it was sent, when the trace may already be complete.
   */
  #isSame(item) {
    return this.#shown.complete && this.#shown.durationUs === item.durationUs && anomaliesOf(this.#shown) === item.anomalies;
  }

  async #load(id) {
    const asked = ++this.#asking;
    this.#selected = id;
    this.#mark();
    const option = this.list.querySelector('[aria-selected=true]');
    const left = option?.offsetLeft - this.list.scrollLeft; // scrollIntoView would scroll the page too
    if (left < 0 || left >= this.list.clientWidth) this.list.scrollLeft += left;
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      try {
        const trace = await read(`/v1/traces/${encodeURIComponent(id)}`);
        if (asked !== this.#asking) return;
        this.#say('');
        if (JSON.stringify(trace) !== JSON.stringify(this.#shown)) this.onTrace(this.#shown = trace);
        const isOld = this.#items.some((one) => one.id === id && one.complete && !trace.complete); // the list already knows a newer version
        if (!isOld) this.#bringUpToDate(trace);
        // The slowest replicas still work on a trace that is just complete, so every trace is loaded twice.
        if (attempt > 0 && trace.complete && !trace.messages.some(isOnItsWay)) return;
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        if (asked !== this.#asking) return;
        this.#say(error.message);
        if (this.#shown?.id !== id) this.onTrace(this.#shown = null); // the list and the address already name this trace
        if (error.status !== 404) return; // after a 404, tries again, because a new trace may not be recorded yet
      }

      await new Promise((resolve) => setTimeout(resolve, againMs));
      if (asked !== this.#asking) return;
    }
  }

  /** Updates the list with a loaded trace, which may be newer than the list, or missing in it. */
  #bringUpToDate(trace) {
    const place = this.#items.findIndex((one) => one.id === trace.id);
    if (place < 0 && this.#filter && this.#filter !== trace.kind) return;
    const item = { ...trace, anomalies: anomaliesOf(trace), hasLies: trace.messages.some((message) => message.mark === 'lying') };
    if (place < 0) this.#items.unshift(item);
    else this.#items[place] = { ...item, anomalies: this.#items[place].anomalies };
    this.#items.sort(newestFirst);
    this.#drawSoon();
  }

  #say(text) {
    setText(byId('trace-note'), text);
    show(byId('trace-note'), text !== '');
  }

  /** Redraws the list at most once per animation frame. */
  #drawSoon() {
    if (this.drawing) return;
    this.drawing = true;
    requestAnimationFrame(() => {
      this.drawing = false;
      this.#draw();
    });
  }

  #draw() {
    const focused = this.list.contains(document.activeElement);
    replace(this.list, ...this.#items.map((item) => this.#option(item)));
    this.#mark();
    if (focused) (this.list.querySelector('[aria-selected=true]') ?? this.list.firstElementChild)?.focus();
  }

  #option(item) {
    const anomalies = item.anomalies > 0 ? el('span', { class: 'anomalies' }, item.hasLies ? marks.lying : marks.missing, el('span', { class: 'unseen' }, `${item.anomalies} missing or false messages`)) : null;
    return el('li', { role: 'option', 'data-id': item.id, 'data-kind': item.kind, tabindex: '-1', title: item.title },
      el('span', { class: 'trace-name' }, anomalies, ...nameOfTrace(item, lacksMethod(item) && this.#methods.get(item.sequence)).split(/(?<=\.)/).flatMap((part) => [part, el('wbr')])),
      el('span', {}, item.kind === 'viewChange' ? `view ${item.view}` : `n ${item.sequence}`),
      el('span', {}, item.complete ? duration(item.durationUs) : 'under way'), el('span', { class: 'faint' }, time(item.start)));
  }

  #mark() {
    let any = false;
    for (const option of this.list.children) {
      const isIt = option.dataset.id === this.#selected;
      any ||= isIt;
      setAttribute(option, 'aria-selected', isIt);
      setAttribute(option, 'tabindex', isIt ? '0' : '-1');
    }

    if (!any && this.list.firstElementChild) setAttribute(this.list.firstElementChild, 'tabindex', '0');
  }

  #onKey(event) {
    const step = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1, Home: -Infinity, End: Infinity }[event.key];
    const options = [...this.list.children];
    if (step === undefined || options.length === 0) return;
    event.preventDefault();
    const now = options.findIndex((option) => option === document.activeElement);
    const next = options[Math.min(options.length - 1, Math.max(0, now + step))];
    this.pick(next.dataset.id);
    next.focus();
  }
}

/**
 * True for a message in transit, which will either arrive or be marked as missing. Replies are excluded, because no
 * silo sees a reply arrive.
 */
function isOnItsWay(message) {
  return message.kind !== 'reply' && message.arrivedUs === undefined && !message.mark;
}

function anomaliesOf(trace) {
  return trace.messages.filter((message) => message.mark === 'missing' || message.mark === 'lying').length;
}

function newestFirst(a, b) {
  if (a.start === b.start) return 0;
  return a.start < b.start ? 1 : -1;
}

/** The trace of a signed call, or of a call with a long key, does not name the method, but the list of recent calls does. */
function lacksMethod(item) {
  return ['signed call', 'Grains'].includes(item.operation);
}

function nameOfTrace({ kind, operation, requests }, method) {
  if (operation) return `${visible(method || operation)}${requests > 1 ? ` +${requests - 1}` : ''}`;
  return { viewChange: 'view change', checkpoint: 'checkpoint' }[kind] ?? `${requests === 0 ? 'empty' : 'unknown'} batch`;
}
