// Draws a message sequence diagram as SVG, the waterfall of its phases on a time axis, and the legend of both. Whatever
// belongs to a phase has the attribute data-phase, for which style.css has the hue.

import { el, setAttribute, svg } from './dom.js';
import { duration, durations, list } from './format.js';
import { marks, nameOf, phaseNames, phaseOf, remarks, shout } from './kinds.js';

/**
 * With more messages than this, unmarked arrows are thinner and have no heads. One batch among 31 replicas takes about
 * 1,900 messages.
 */
const denseFrom = 400;
const axisHeight = 26;

/** Draws the diagram of a layout. Each arrow is an element of the class 'message', with data-kind, data-from, data-to and data-mark. */
export function drawSequence(trace, layout) {
  const isDense = layout.arrows.length > denseFrom;
  const draw = (isMarked) => layout.arrows.filter((arrow) => Boolean(arrow.markAt) === isMarked).map((arrow) => drawArrow(arrow, layout.size, isDense && !isMarked));
  return drawFrame(isDense ? 'sequence dense' : 'sequence', `Message sequence diagram of ${trace.title}`, layout, layout.isRealTime,
    ...layout.bands.map((band) => drawBand(band, layout)),
    ...layout.lanes.map((lane) => svg('line', { class: lane.isSeen ? 'lane' : 'lane elsewhere', x1: layout.gutter - 6, x2: layout.right, y1: lane.y, y2: lane.y })),
    ...draw(false),
    svg('g', { class: 'dots' }, ...layout.dots.map((dot) => drawDot(dot, layout.size, `Replica ${dot.replica}: ${dot.what} after ${duration(dot.us)}`))),
    ...draw(true));
}

/** Draws the parts with the names of the lanes on their left, in a group that stays in view when a zoomed diagram scrolls. */
function drawFrame(name, label, { width, height, scale, gutter, right, lanes, time, isNarrow }, hasAxis, ...parts) {
  const whole = height + (hasAxis ? axisHeight : 0);
  const words = durations(time.ticks);
  const axis = [svg('line', { class: 'tick', x1: gutter, x2: right, y1: height, y2: height }), ...time.ticks.flatMap((us, index) => [
    svg('line', { class: 'tick', x1: time.x(us), x2: time.x(us), y1: height, y2: height + 5 }),
    svg('text', { class: 'axis', x: time.x(us), y: height + 18, 'text-anchor': index === 0 ? 'start' : time.x(us) > right - 30 ? 'end' : 'middle' }, words[index]),
  ])];
  return svg('svg', { class: name, 'data-narrow': isNarrow, width: width * scale, height: whole * scale, viewBox: `0 0 ${width} ${whole}`, role: 'img', 'aria-label': label },
    ...parts, ...(hasAxis ? axis : []),
    svg('g', { class: 'names' }, svg('rect', { class: 'ground', width: gutter - 6, height: whole }),
      ...lanes.map((lane) => svg('text', { class: lane.isPrimary ? 'lane-name primary' : 'lane-name', x: isNarrow ? 5 : 11, y: lane.y + 4, 'data-lane': lane.id }, lane.name))));
}

function drawBand({ phase, x1, x2 }, { headHeight, height, isNarrow }) {
  const lines = x2 - x1 < phase.length * (isNarrow ? 6.5 : 8.5) ? phase.split(/(?<=-)/) : [phase]; // a long name breaks at its hyphen
  return svg('g', { class: 'band', 'data-phase': phase },
    svg('rect', { class: 'tint', x: x1 + 1, y: headHeight, width: x2 - x1 - 2, height: height - headHeight - 6 }),
    svg('rect', { x: x1 + 1, y: headHeight - 3, width: x2 - x1 - 2, height: 3 }),
    svg('text', { class: 'band-name', 'text-anchor': 'middle' },
      ...lines.map((line, index) => svg('tspan', { x: (x1 + x2) / 2, y: headHeight - 10 - 11 * (lines.length - 1 - index) }, line))));
}

function drawArrow({ message, markAt, seen, x1, y1, x2, y2 }, size, isPlain) {
  const at = (part) => [x1 + (x2 - x1) * part, y1 + (y2 - y1) * part];
  const isCut = message.mark === 'missing' && markAt === 'from'; // it never left its sender
  const heads = isPlain || message.mark === 'missing' ? 0 : message.mark === 'resent' ? 2 : 1;
  return svg('g', {
    class: 'message', 'data-index': message.index, 'data-kind': message.kind, 'data-phase': phaseOf(message.kind), 'data-from': message.from, 'data-to': message.to, 'data-mark': message.mark,
  },
  drawLine(at(0), at(isCut ? 0.4 : 1), heads, size, seen !== null),
  seen?.length > 0 ? drawLine(at(seen[0]), at(seen[1]), seen[1] === 1 ? heads : 0, size) : null,
  markAt ? drawMark(message.mark, at(markAt === 'from' ? 0 : 1), size) : null,
  svg('title', {}, describe(message)));
}

/** Draws a line with its arrowheads. SVG markers are avoided, because some programs do not show them in an exported file. */
function drawLine([x1, y1], [x2, y2], heads, size, isFaint) {
  const angle = Math.atan2(y2 - y1, x2 - x1);
  const point = (back, side = 0) => [x2 - size * (back * Math.cos(angle) + side * Math.sin(angle)), y2 - size * (back * Math.sin(angle) - side * Math.cos(angle))].map((value) => value.toFixed(1)).join(' ');
  return svg('g', { class: isFaint ? 'not-seen' : null },
    svg('path', { class: 'arrow', 'stroke-width': 1.5 * size ** 2, d: `M${x1.toFixed(1)} ${y1.toFixed(1)}L${point(heads > 0 ? 6 : 0)}` }),
    ...[0, 8].slice(0, heads).map((back) => svg('path', { class: 'head', d: `M${point(back)}L${point(back + 9, 3.2)}L${point(back + 9, -3.2)}Z` })));
}

function drawMark(mark, [x, y], size) {
  return svg('g', { class: `mark ${mark}` }, svg('circle', { cx: x, cy: y, r: 8 * size }), svg('text', { x, y: y + 4.2 * size, 'text-anchor': 'middle', 'font-size': 12 * size }, marks[mark]));
}

function drawDot({ what, phase, x, y }, size, title = what) {
  const r = 4 * size;
  const [shape, place] = what === 'executed' ? ['rect', { x: x - r, y: y - r, width: 2 * r, height: 2 * r }] : ['circle', { cx: x, cy: y, r }];
  return svg(shape, { class: `dot ${what}`, 'data-phase': phase, ...place }, svg('title', {}, title));
}

/** Describes one message in words. */
export function describe(message) {
  const times = [
    message.sentUs !== undefined ? `sent at ${duration(message.sentUs)}` : null,
    message.arrivedUs !== undefined ? `arrived at ${duration(message.arrivedUs)}` : null,
  ].filter((part) => part !== null).join(', ');
  const mark = message.mark in remarks ? `; ${remarks[message.mark]}` : '';
  return `${shout(message.kind)} from ${nameOf(message.from)} to ${nameOf(message.to)}${times ? `: ${times}` : ''}${mark}${message.note ? `: ${message.note}` : ''}`;
}

/** Draws the waterfall: a row for each replica that this silo sees, with a bar for each phase. */
export function drawWaterfall(trace, layout) {
  const rowHeight = layout.isTight ? 13 : 20;
  const top = 26;
  const rows = layout.lanes.filter((lane) => lane.id >= 0 && lane.isSeen).map((lane, index) => ({ ...lane, y: top + (index + 0.5) * rowHeight }));
  const bars = rows.flatMap((row) => trace.phases.filter((one) => one.replica === row.id).map(({ phase: name, beganUs, endedUs }) => {
    const [phase, isOpen, x] = [phaseOf(name), endedUs === undefined, layout.time.x(beganUs)];
    const width = Math.max(2, (isOpen ? layout.right : layout.time.x(endedUs)) - x - 2);
    return svg('g', { class: 'bar', 'data-phase': phase, 'data-open': isOpen },
      svg('rect', { x, y: row.y - rowHeight / 2 + 2, width, height: rowHeight - 4, rx: 1.5 }),
      !layout.isTight && width > phase.length * 6.8 + 6 ? svg('text', { x: x + 4, y: row.y + 4 }, phase) : null,
      svg('title', {}, `Replica ${row.id}, ${phase}: ${isOpen ? 'not ended' : duration(endedUs - beganUs)}, from ${duration(beganUs)}`));
  }));
  return drawFrame('waterfall', `Waterfall of the phases of ${trace.title}`, { ...layout, lanes: rows, height: top + rows.length * rowHeight + 4 }, true,
    svg('text', { class: 'axis', x: layout.gutter, y: top - 8 }, 'Time in each phase'), ...bars);
}

/** Draws the entries of the legend: each phase with the number of its messages that were seen, the dots, and what else occurs. */
export function drawLegend(trace, layout) {
  const entry = (attributes, key, ...words) => el('li', attributes, svg('svg', { class: 'key', viewBox: '0 0 32 16', 'aria-hidden': 'true' }, key), ...words);
  const line = (heads, isFaint) => drawLine([0, 8], [32, 8], heads, 1, isFaint);
  const drawn = new Set(layout.arrows.map(({ message }) => phaseOf(message.kind)));
  const phases = phaseNames.filter((phase) => drawn.has(phase)).map((phase) => {
    const kinds = [...Map.groupBy(trace.messages.filter((one) => phaseOf(one.kind) === phase && one.mark !== 'missing'), (one) => one.kind)];
    return entry({ 'data-phase': phase }, line(1), el('b', {}, phase), kinds.map(([kind, all]) => (kind === phase ? all.length : `${all.length} ${kind}`)).join(' + '));
  });
  const dots = [...Map.groupBy(layout.dots, (dot) => dot.what)].map(([what, [dot]]) => entry({ class: 'small' }, drawDot({ ...dot, x: 16, y: 8 }, 1), what));
  const has = (mark) => layout.arrows.some(({ message }) => message.mark === mark);
  return [
    ...phases,
    ...dots,
    ...Object.keys(marks).filter(has).map((mark) => entry({ class: 'small', 'data-mark': mark }, drawMark(mark, [16, 8], 1), remarks[mark])),
    has('resent') ? entry({ 'data-mark': 'resent' }, line(2), remarks.resent) : null,
    has('unseen') || has('expected') ? entry({ 'data-mark': 'unseen' }, line(1, true),
      `faint: expected, but not seen. This silo sees only what ${list(trace.hosted.map(nameOf))} sent and received`) : null,
  ];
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
  const now = step === null ? Infinity : Math.max(...layout.steps[step].map((arrow) => arrow.x1));
  root.querySelectorAll('.dots > *').forEach((dot, index) => setAttribute(dot, 'data-step', layout.dots[index].x > now ? 'later' : null));
}

/** Highlights the messages that one lane sends and receives; none if the lane is null. */
export function highlight(root, lane) {
  for (const message of root.querySelectorAll('g.message')) {
    const isOf = lane === null || message.dataset.from === lane || message.dataset.to === lane;
    setAttribute(message, 'data-dim', isOf ? null : '');
    setAttribute(message, 'data-lit', lane !== null && message.dataset.from === lane ? '' : null);
  }
}
