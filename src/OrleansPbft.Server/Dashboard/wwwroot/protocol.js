// The panel that shows a trace, which is the recorded message exchange of one batch, view change or checkpoint. It has
// a sequence diagram, a waterfall of the phases, and a table. The user can zoom and export the diagram, and walk
// through it in steps. A step is the messages of one kind from one sender.

import { byId, el, letterScale, replace, save, setAttribute, setText, show } from './dom.js';
import { toSvgFile } from './export-svg.js';
import { duration, list, plural, visible } from './format.js';
import { messageKinds, nameOf, shout } from './kinds.js';
import { layOut } from './sequence-layout.js';
import { describe, drawLegend, drawSequence, drawWaterfall, highlight, showStep } from './sequence.js';

const maxZoom = 64;
const playMs = 900;
const maxTableRows = 2000; // enough for one batch among 31 replicas, which takes about 1,900 messages
const needMessages = ['step-first', 'step-back', 'step-on', 'step-all', 'play', 'export'];

export class ProtocolPanel {
  #trace = null;
  #cluster = null; // a placeholder trace without messages, shown until there is a real trace
  #layout = null;
  #diagram = null;
  #step = null; // the current step; null for all steps
  #zoom = 1;
  #lane = null;
  #timer = 0;
  #width = 0;

  /** onLayout(layout) is called with the computed positions whenever a diagram is drawn. */
  constructor(onLayout) {
    this.onLayout = onLayout;
    this.scroller = byId('diagram');
    this.scroller.addEventListener('keydown', (event) => this.#onKey(event));
    document.addEventListener('keydown', (event) => {
      const isTaken = event.defaultPrevented || event.shiftKey || event.target.closest('input, select, textarea, dialog, .scroll');
      if (event.key.startsWith('Arrow') && !isTaken && this.scroller.checkVisibility()) this.#onKey(event);
    });
    this.scroller.addEventListener('scroll', () => this.#keepNamesInView());
    byId('step-first').addEventListener('click', () => this.#goTo(0));
    byId('step-back').addEventListener('click', () => this.#move(-1));
    byId('step-on').addEventListener('click', () => this.#move(1));
    byId('step-all').addEventListener('click', () => this.#goTo(null));
    byId('play').addEventListener('click', () => this.#play(!this.#timer));
    byId('zoom-in').addEventListener('click', () => this.#setZoom(this.#zoom * 2));
    byId('zoom-out').addEventListener('click', () => this.#setZoom(this.#zoom / 2));
    byId('zoom-fit').addEventListener('click', () => this.#setZoom(1));
    byId('axis').addEventListener('change', () => {
      localStorage.setItem('pbft.realTime', byId('real-time').checked);
      this.#draw();
    });
    byId('highlight').addEventListener('change', (event) => this.#highlight(event.target.value === '' ? null : event.target.value));
    byId('export').addEventListener('click', () => this.#export());
    byId('message-table').addEventListener('toggle', () => this.#fillTable());
    byId('real-time').checked = localStorage.getItem('pbft.realTime') === 'true';
    new ResizeObserver(() => {
      if (this.scroller.clientWidth !== this.#width) this.#draw();
    }).observe(this.scroller);
  }

  /**
   * Takes a new cluster status. Before the first trace, the diagram shows only the replicas, so that the user can
   * already click on them to inject faults.
   */
  update({ n, f, quorum, primary, replicas }) {
    this.#cluster = {
      id: null, kind: 'request', title: 'No trace yet', replicas: n, hosted: replicas.map(({ id }) => id), tolerated: f, quorum, primary, durationUs: 0, complete: true, messages: [], phases: [], events: [],
    };
    if (!this.#trace?.id) this.show(null);
  }

  /** Shows a trace, or null for none. If it is the same trace again, the current step stays. */
  show(trace) {
    trace ??= this.#cluster;
    if (trace === null) return;
    if (trace.id !== this.#trace?.id) {
      this.#step = null;
      this.#play(false);
    }

    const lanes = trace.replicas !== this.#trace?.replicas;
    this.#trace = trace;
    if (lanes) this.#offerLanes();
    setText(byId('trace-title'), visible(trace.title));
    setText(byId('trace-facts'), [
      trace.id ? `${duration(trace.durationUs)} ${trace.kind === 'request' && trace.complete ? 'until the answer' : 'in all'}` : null,
      `n = ${trace.replicas}, f = ${trace.tolerated}, quorum ${trace.quorum}`,
      trace.digest ? `digest\u00a0${trace.digest}` : null,
      trace.complete ? null : 'still under way',
      trace.traceId ? `OpenTelemetry trace ${trace.traceId}` : null,
    ].filter((part) => part !== null).join(' · '));
    this.#draw();
    this.#fillTable();
  }

  #draw() {
    this.#width = this.scroller.clientWidth;
    if (this.#trace === null || this.#width === 0) return;
    this.#layout = layOut(this.#trace, { width: this.#width, scale: letterScale(), zoom: this.#zoom, isRealTime: byId('real-time').checked });
    this.onLayout(this.#layout);
    for (const id of needMessages) byId(id).disabled = this.#layout.steps.length === 0;
    this.#diagram = drawSequence(this.#trace, this.#layout);
    replace(this.scroller, this.#diagram, this.#trace.phases.length > 0 ? drawWaterfall(this.#trace, this.#layout) : null);
    if (this.#step !== null) this.#step = this.#layout.steps.length > 0 ? Math.min(this.#step, this.#layout.steps.length - 1) : null;
    this.#showStep();
    highlight(this.#diagram, this.#lane);
    this.#keepNamesInView();
    replace(byId('legend'), ...drawLegend(this.#trace, this.#layout));
    setAttribute(byId('protocol'), 'data-real-time', this.#layout.isRealTime ? '' : null);
    replace(byId('trace-events'), ...this.#trace.events.map((event) => el('li', {},
      el('span', { class: 'when' }, duration(event.atUs)), event.replica >= 0 ? ` replica ${event.replica} ` : ' ', event.text)));
    show(byId('trace-events'), this.#trace.events.length > 0);
  }

  #offerLanes() {
    const select = byId('highlight');
    const lanes = [-1, ...Array.from({ length: this.#trace.replicas }, (_, id) => id)];
    replace(select, el('option', { value: '' }, 'nobody'), ...lanes.map((lane) => el('option', { value: lane }, lane < 0 ? 'client' : `replica ${lane}`)));
    this.#lane = null;
  }

  // Steps

  #move(by) {
    const last = (this.#layout?.steps.length ?? 0) - 1;
    if (last < 0) return;
    if (this.#step === null) this.#goTo(by > 0 ? 0 : last);
    else if (this.#step + by > last) this.#goTo(null);
    else this.#goTo(Math.max(0, this.#step + by));
  }

  #goTo(step) {
    this.#step = this.#layout?.steps.length > 0 ? step : null;
    if (this.#step === null) this.#play(false);
    this.#showStep();
    this.#scrollToStep();
  }

  #showStep() {
    if (!this.#diagram) return;
    showStep(this.#diagram, this.#layout, this.#step);
    const { steps } = this.#layout;
    setText(byId('step-number'), this.#step === null ? `${plural(steps.length, 'step')}` : `step ${this.#step + 1} of ${steps.length}`);
    if (this.#step === null) {
      setText(byId('caption'), '');
      setText(byId('explanation'), steps.length === 0 ? 'No message is known here.' : 'Step through the messages to have each explained. The keys ← and → do so too.');
      return;
    }

    const arrows = steps[this.#step];
    setText(byId('caption'), sayStep(arrows.map((arrow) => arrow.message)));
    setText(byId('explanation'), messageKinds[arrows[0].message.kind] ?? '');
  }

  #scrollToStep() {
    if (this.#step === null || this.scroller.scrollWidth <= this.scroller.clientWidth) return;
    const left = Math.min(...this.#layout.steps[this.#step].map((arrow) => arrow.x1)) - this.#layout.gutter - 40;
    this.scroller.scrollTo({ left: left * this.#layout.scale, behavior: prefersStillness() ? 'auto' : 'smooth' });
  }

  #play(playing) {
    clearInterval(this.#timer);
    this.#timer = playing ? setInterval(() => this.#move(1), playMs) : 0;
    setAttribute(byId('play'), 'aria-pressed', playing);
    setText(byId('play'), playing ? 'Pause' : 'Play');
    if (playing) this.#goTo(0);
  }

  #onKey(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const act = {
      ArrowRight: () => this.#move(1), ArrowLeft: () => this.#move(-1), Home: () => this.#goTo(0), End: () => this.#goTo(null),
      ' ': () => this.#play(!this.#timer), '+': () => this.#setZoom(this.#zoom * 2), '=': () => this.#setZoom(this.#zoom * 2),
      '-': () => this.#setZoom(this.#zoom / 2), 0: () => this.#setZoom(1),
    }[event.key];
    if (!act) return;
    event.preventDefault();
    act();
  }

  // Zoom and appearance

  #setZoom(zoom) {
    const middle = (this.scroller.scrollLeft + this.scroller.clientWidth / 2) / this.scroller.scrollWidth;
    this.#zoom = Math.min(maxZoom, Math.max(1, zoom));
    this.#draw();
    this.scroller.scrollLeft = middle * this.scroller.scrollWidth - this.scroller.clientWidth / 2;
    setText(byId('zoom-level'), `${this.#zoom}×`);
    byId('zoom-in').disabled = this.#zoom === maxZoom;
    byId('zoom-out').disabled = this.#zoom === 1;
  }

  #highlight(lane) {
    this.#lane = lane;
    if (this.#diagram) highlight(this.#diagram, lane);
  }

  #keepNamesInView() {
    const left = this.scroller.scrollLeft / (this.#layout?.scale ?? 1);
    for (const names of this.scroller.querySelectorAll('g.names')) setAttribute(names, 'transform', left > 0 ? `translate(${left} 0)` : null);
  }

  #export() {
    if (this.#trace?.id) save(`pbft-${this.#trace.id}.svg`, toSvgFile(this.#diagram, this.#trace.title), 'image/svg+xml');
  }

  #fillTable() {
    const details = byId('message-table');
    const { messages } = this.#trace;
    setText(byId('message-count'), plural(messages.length, 'message'));
    if (!details.open) return; // the table is filled when the user expands it
    const rows = messages.slice(0, maxTableRows).map((message) => el('tr', {},
      el('td', {}, message.kind), el('td', {}, nameOf(message.from)), el('td', {}, nameOf(message.to)),
      el('td', { class: 'number' }, duration(message.sentUs)), el('td', { class: 'number' }, duration(message.arrivedUs)),
      el('td', {}, [message.mark, message.note].filter(Boolean).join(': '))));
    replace(byId('message-rows'), ...rows);
  }
}

function prefersStillness() {
  return matchMedia('(prefers-reduced-motion: reduce)').matches;
}

/** Describes a step in words. Of a broadcast, it names only the messages that this silo saw. */
function sayStep(all) {
  const messages = all.length === 1 ? all : all.filter((message) => message.mark !== 'expected');
  const { kind, from } = messages[0];
  const who = nameOf(from);
  const come = messages.filter((message) => message.mark !== 'missing').sort((a, b) => a.to - b.to);
  const parts = [];
  if (come.length === 1 && messages.length === 1) {
    parts.push(`${describe(come[0])}.`);
  } else {
    if (come.length > 0) {
      const sent = Math.min(...come.map((message) => message.sentUs ?? Infinity));
      const arrived = come.map((message) => message.arrivedUs).filter((us) => us !== undefined);
      parts.push(`${shout(kind)} from ${who} to ${list(come.map((message) => nameOf(message.to)))}`
        + `${Number.isFinite(sent) ? `, sent at ${duration(sent)}` : ''}${arrived.length > 0 ? `, arrived by ${duration(Math.max(...arrived))}` : ''}.`);
    }

    const missing = messages.filter((message) => message.mark === 'missing');
    if (missing.length > 0) parts.push(`${come.length > 0 ? 'It' : `${shout(kind)} from ${who}`} is missing at ${list(missing.map((message) => nameOf(message.to)))}${missing[0].note ? `: ${missing[0].note}` : ''}.`);
    const differing = messages.find((message) => message.mark === 'differing');
    if (differing) parts.push(`It differs: ${differing.note}.`);
    const lying = messages.filter((message) => message.mark === 'lying');
    for (const [note, told] of Map.groupBy(lying, (message) => message.note)) parts.push(`To ${list(told.map((message) => nameOf(message.to)))} it lied${note ? `: ${note}` : ''}.`);
  }

  const text = parts.join(' ');
  return text.charAt(0).toUpperCase() + text.slice(1);
}
