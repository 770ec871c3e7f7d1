// Draws a message sequence diagram as SVG, and below it the waterfall of its phases on the same time axis. Each
// participant has a horizontal line (a lane), and each phase a vertical band. A mark flags an unusual message, such as
// a missing message.

import { setAttribute, svg } from './dom.js';
import { duration, durations } from './format.js';
import { marks, nameOf, phaseNames, shout } from './kinds.js';

/**
 * With more messages than this, unmarked arrows are fainter and have no heads. One batch among 31 replicas takes about
 * 1,900 messages.
 */
const denseFrom = 400;

/** Draws the diagram of a layout. Each arrow is an element of the class 'message', with data-kind, data-from, data-to and data-mark. */
export function drawSequence(trace, layout) {
  const isDense = layout.arrows.length > denseFrom;
  const drawn = layout.arrows.map((arrow) => drawArrow(arrow, layout.isTight, isDense));
  const isMarked = (node) => node.hasAttribute('data-mark');
  const root = svg('svg', {
    class: isDense ? 'sequence dense' : 'sequence', width: layout.width * layout.scale, height: layout.height * layout.scale, viewBox: `0 0 ${layout.width} ${layout.height}`, role: 'img',
    'aria-label': `Message sequence diagram of ${trace.title}`,
  });
  root.append(
    drawBands(layout),
    drawAxis(layout),
    drawLanes(layout),
    svg('g', { class: 'messages' }, ...drawn.filter((node) => !isMarked(node)), ...drawn.filter(isMarked)), // marked messages are on top
    svg('g', { class: 'dots' }, ...layout.dots.map(drawDot)),
    drawNames(layout, 0, layout.height),
  );
  return root;
}

function drawBands(layout) {
  const widthOf = (band) => band.kind.length * 9; // a bold letter takes up to 9 units
  const isNarrow = layout.bands.some((band) => band.x2 - band.x1 < widthOf(band));
  const names = [];
  const group = svg('g', { class: 'bands' });
  layout.bands.forEach((band, index) => {
    const room = band.x2 - band.x1;
    group.append(svg('rect', { class: index % 2 === 0 ? 'band' : 'band other', x: band.x1, y: 0, width: Math.max(0, room), height: layout.axisY }, svg('title', {}, band.kind)));
    if (index > 0) group.append(svg('line', { class: 'band-edge', x1: band.x1, x2: band.x1, y1: 6, y2: layout.axisY }));
    // If the bands are narrow, every second name is drawn lower, so that each name has twice the room. A name that
    // still does not fit is shown only in the band's tooltip.
    if (room * (isNarrow ? 2 : 1) <= widthOf(band)) return;
    names.push(svg('text', { class: 'band-name', x: (band.x1 + band.x2) / 2, y: isNarrow ? 14 + (index % 2) * 15 : 19, 'text-anchor': 'middle' }, band.kind));
  });
  group.append(...names);
  return group;
}

function drawAxis(layout) {
  const words = durations(layout.ticks.map((tick) => tick.us));
  return svg('g', { class: 'axis-group' }, ...layout.ticks.flatMap((tick, index) => [
    svg('line', { class: 'tick', x1: tick.x, x2: tick.x, y1: layout.axisY, y2: layout.axisY + 5 }),
    svg('text', { class: 'axis', x: tick.x, y: layout.axisY + 19, 'text-anchor': 'middle' }, words[index]),
  ]));
}

function drawLanes(layout) {
  return svg('g', { class: 'lanes' }, ...layout.lanes.map((lane) => svg('line', {
    class: 'lane', x1: layout.gutter, x2: layout.width - 10, y1: lane.y, y2: lane.y,
  })));
}

/** Draws the names of the lanes with a background, in a group that stays in view when a zoomed diagram scrolls. */
function drawNames(layout, top, height) {
  const group = svg('g', { class: 'names' }, svg('rect', { class: 'ground', x: 0, y: top, width: layout.gutter - 2, height }));
  for (const lane of layout.lanes) {
    group.append(svg('text', { class: lane.isPrimary ? 'lane-name primary' : 'lane-name', x: 4, y: lane.y + 4, 'data-lane': lane.id }, lane.name));
  }

  return group;
}

function drawArrow(arrow, isTight, isDense) {
  const { message } = arrow;
  const group = svg('g', {
    class: 'message', 'data-index': message.index, 'data-kind': message.kind, 'data-from': message.from, 'data-to': message.to, 'data-mark': message.mark ?? null,
  }, svg('path', { class: 'arrow', d: pathOf(arrow, isTight, isDense && !message.mark) }), svg('title', {}, describe(message)));
  if (message.mark in marks) {
    // The mark's symbol is drawn at the end of the arrow that is lost or unknown, or else in the middle.
    const part = message.mark === 'missing' ? 1 : message.mark === 'unseen' ? (message.sentUs === undefined ? 0 : 1) : 0.5;
    const x = arrow.x1 + (arrow.x2 - arrow.x1) * part;
    const y = arrow.y1 + (arrow.y2 - arrow.y1) * part;
    const size = isTight ? 5 : 7;
    group.append(
      svg('circle', { class: 'mark-ground', cx: x, cy: y, r: size }),
      svg('text', { class: 'mark', x, y: y + size * 0.55, 'text-anchor': 'middle', 'font-size': size * 1.6 }, marks[message.mark].sign),
    );
  }

  return group;
}

/**
 * Draws a line and an open arrowhead in one path. SVG markers are avoided, because some programs do not show them in an
 * exported file.
 */
function pathOf({ x1, y1, x2, y2, hasHead }, isTight, isPlain) {
  const n = (value) => value.toFixed(1);
  const line = `M${n(x1)} ${n(y1)}L${n(x2)} ${n(y2)}`;
  if (!hasHead || isPlain) return line;
  const length = isTight ? 5 : 8;
  const angle = Math.atan2(y2 - y1, x2 - x1);
  const wing = (turn) => `${n(x2 - length * Math.cos(angle + turn))} ${n(y2 - length * Math.sin(angle + turn))}`;
  return `${line}M${wing(0.42)}L${n(x2)} ${n(y2)}L${wing(-0.42)}`;
}

function drawDot(dot) {
  const title = svg('title', {}, `Replica ${dot.replica}: ${dot.what} after ${duration(dot.us)}`);
  return dot.what === 'executed'
    ? svg('rect', { class: 'dot executed', x: dot.x - 4, y: dot.y - 4, width: 8, height: 8 }, title)
    : svg('circle', { class: `dot ${dot.what}`, cx: dot.x, cy: dot.y, r: 4 }, title);
}

/** Describes one message in words. */
export function describe(message) {
  const times = [
    message.sentUs !== undefined ? `sent at ${duration(message.sentUs)}` : null,
    message.arrivedUs !== undefined ? `arrived at ${duration(message.arrivedUs)}` : null,
  ].filter((part) => part !== null).join(', ');
  const mark = message.mark in marks ? `; ${message.mark}: ${marks[message.mark].legend}` : '';
  return `${shout(message.kind)} from ${nameOf(message.from)} to ${nameOf(message.to)}${times ? `: ${times}` : ''}${mark}${message.note ? `: ${message.note}` : ''}`;
}

/** Draws the waterfall: a row for each replica, with a bar for each phase. */
export function drawWaterfall(trace, layout) {
  const rowHeight = layout.isTight ? 13 : 20;
  const lanes = layout.lanes.filter((lane) => lane.id >= 0);
  const height = lanes.length * rowHeight + 10;
  const root = svg('svg', {
    class: 'waterfall', width: layout.width * layout.scale, height: height * layout.scale, viewBox: `0 0 ${layout.width} ${height}`, role: 'img',
    'aria-label': `Waterfall of the phases of ${trace.title}`,
  });
  const rows = lanes.map((lane, index) => ({ ...lane, y: 5 + index * rowHeight + rowHeight / 2 }));
  const bars = svg('g', { class: 'bars' });
  for (const row of rows) {
    for (const phase of trace.phases.filter((one) => one.replica === row.id)) {
      const x1 = layout.x(phase.beganUs);
      const open = phase.endedUs === undefined;
      const x2 = open ? layout.width - 24 : layout.x(phase.endedUs);
      const time = open ? 'not ended' : duration(phase.endedUs - phase.beganUs);
      bars.append(svg('rect', {
        class: 'bar', 'data-phase': phase.phase, 'data-open': open || null, x: x1, y: row.y - rowHeight / 2 + 2, width: Math.max(1.5, x2 - x1), height: rowHeight - 4,
      }, svg('title', {}, `Replica ${row.id}, ${phase.phase}: ${time}, from ${duration(phase.beganUs)}`)));
      if (rowHeight > 16 && x2 - x1 > phase.phase.length * 7 + 8) {
        bars.append(svg('text', { class: 'bar-name', 'data-phase': phase.phase, x: x1 + 6, y: row.y + 4 }, phase.phase));
      }
    }
  }

  root.append(bars, drawNames({ ...layout, lanes: rows }, 0, height));
  return root;
}

/** The phases of a trace, for the legend. */
export function phasesOf(trace) {
  const present = new Set(trace.phases.map((phase) => phase.phase));
  return [...phaseNames.filter((name) => present.has(name)), ...[...present].filter((name) => !phaseNames.includes(name))];
}

/**
 * Shows the diagram up to a step (one sender's messages of one kind), and highlights that step. If the step is null,
 * shows the whole diagram.
 */
export function showStep(root, layout, step) {
  const drawn = [];
  for (const node of root.querySelectorAll('g.message')) drawn[node.dataset.index] = node;
  layout.steps.forEach((arrows, index) => {
    for (const { message } of arrows) {
      setAttribute(drawn[message.index], 'data-step', step === null ? null : index < step ? 'past' : index === step ? 'now' : 'later');
    }
  });
  const now = step === null ? Infinity : Math.max(...layout.steps[step].map((arrow) => arrow.message.sent));
  root.querySelectorAll('.dots > *').forEach((dot, index) => setAttribute(dot, 'data-step', layout.dots[index].us > now ? 'later' : null));
}

/** Highlights the messages that one lane sends and receives; none if the lane is null. */
export function highlight(root, lane) {
  for (const message of root.querySelectorAll('g.message')) {
    const isOf = lane === null || message.dataset.from === lane || message.dataset.to === lane;
    setAttribute(message, 'data-dim', isOf ? null : '');
    setAttribute(message, 'data-lit', lane !== null && message.dataset.from === lane ? '' : null);
  }
}
