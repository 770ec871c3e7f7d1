// Computes the positions in a message sequence diagram, which sequence.js draws. As in figure 1 of the paper of Castro
// and Liskov, the client and each replica have a line (a lane), each phase has a column, and an arrow stays in the
// column of its phase. In real time there are no columns, and an arrow goes from when it was sent to when it arrived.

import { marks, messageKinds, phaseOf } from './kinds.js';

const headHeight = 34; // the height reserved for the names of the columns
const minWidth = 300; // in a narrower window the diagram scrolls
const narrowWidth = 520; // a narrower diagram gets small letters and symbols
const minLaneGap = 19;
const laneGapTight = 40; // lanes that are closer than this get short names and small symbols
const diagramHeight = 330;
const tickRoom = 90;
const kindOrder = Object.keys(messageKinds);

/** These columns are drawn even if they are empty, so that the picture shows how far the protocol got. */
const usualKinds = { request: ['request', 'pre-prepare', 'prepare', 'commit', 'reply'], viewChange: ['suspect', 'view-change', 'new-view'], checkpoint: ['checkpoint'] };

/** The kinds of messages that a correct replica sends to all others. */
const broadcasts = new Set(['suspect', 'view-change', 'new-view', 'pre-prepare', 'prepare', 'commit', 'checkpoint']);

/** Lays out a trace.
 *  options.width is the width of the panel, and options.scale the size of a unit in it. options.zoom is how many times wider the diagram is.
 *  options.isRealTime puts the messages on the time axis, and not into columns. */
export function layOut(trace, { width: panel, scale, zoom, isRealTime }) {
  const ids = [...(trace.kind === 'request' ? [-1] : []), ...Array(trace.replicas).keys()];
  const isNarrow = panel / scale < narrowWidth;
  const laneGap = Math.max(minLaneGap, Math.min(isNarrow ? 46 : 56, diagramHeight / Math.max(1, ids.length - 1)));
  const isTight = laneGap < laneGapTight;
  const y = (lane) => headHeight + 24 + (lane - ids[0]) * laneGap;
  const width = Math.max(minWidth, panel / scale) * zoom;
  const gutter = isNarrow ? 72 : 100; // the width reserved for the names of the lanes
  const right = width - (isNarrow ? 4 : 14);
  const size = isTight || isNarrow ? 0.8 : ids.length > 6 ? 0.85 : 1; // of arrows, dots and marks
  const messages = withTimes([...trace.messages, ...(isRealTime ? [] : expectedOf(trace, ids))], trace.durationUs);
  const ends = [...trace.phases.map((phase) => phase.endedUs ?? trace.durationUs), ...(isRealTime ? messages.map((message) => message.arrived) : [])];
  const time = timeScale(Math.max(1, ...ends), gutter, right - 8);
  const columns = isRealTime ? [] : columnsOf(trace, messages, gutter, right);
  const heard = new Set(messages.filter((message) => message.mark !== 'missing').map((message) => message.from));
  const arrows = messages.map((message) => {
    // A fault is marked on the lane of the sender, unless the message was lost on its way from a sender that others heard.
    const isLost = message.mark === 'missing' && message.sentUs !== undefined && heard.has(message.from);
    const markAt = isLost ? 'to' : message.mark in marks ? 'from' : null;
    const [x1, x2] = isRealTime ? [time.x(message.sent), time.x(message.arrived)] : placeInColumn(message, markAt, columns, ids.length, size);
    // The part of the arrow that this silo saw, or null for all of it. A message that arrived was sent too, but the time of that is a guess.
    const seen = message.mark === 'expected' ? [] : message.mark !== 'unseen' ? null : message.arrivedUs === undefined ? [0, 0.5] : isRealTime ? [0.5, 1] : null;
    return { message, markAt, seen, x1, y1: y(message.from), x2: Math.max(x1 + 1, x2), y2: y(message.to) };
  });
  return {
    width, gutter, right, scale, size, isTight, isNarrow, isRealTime, headHeight, time, arrows,
    height: y(ids.at(-1)) + 24,
    lanes: ids.map((id) => ({ id, y: y(id), isPrimary: id === trace.primary, isSeen: id < 0 || trace.hosted.includes(id), name: nameOfLane(id, id === trace.primary, isTight) })),
    bands: [...Map.groupBy(columns, (column) => phaseOf(column.kind))].map(([phase, own]) => ({ phase, x1: own[0].x1, x2: own.at(-1).x2 })),
    steps: stepsOf(arrows, isRealTime),
    dots: dotsOf(trace, columns, time, size).map((dot) => ({ ...dot, y: y(dot.replica) })),
  };
}

export function nameOfLane(id, isPrimary, isTight) {
  return id < 0 ? 'client' : isTight ? String(id) : `${isPrimary ? 'primary' : 'replica'} ${id}`;
}

/**
 * Lists the messages that this silo cannot see, but can expect from what it saw: a broadcast that arrived here also went
 * to the others, a proposed request was sent to the primary, and a replica that commits also replies. So nothing is
 * expected of a replica that is silent or lies.
 */
function expectedOf(trace, lanes) {
  const elsewhere = lanes.filter((id) => id >= 0 && !trace.hosted.includes(id));
  const received = trace.messages.filter((message) => message.mark === 'unseen' && message.arrivedUs !== undefined);
  const expected = received.flatMap(({ kind, from }) => [
    ...(broadcasts.has(kind) ? elsewhere.filter((to) => to !== from).map((to) => ({ kind, from, to })) : []),
    ...(kind === 'commit' && trace.complete && trace.requests > 0 ? [{ kind: 'reply', from, to: -1 }] : []),
  ]);
  if (trace.requests > 0 && elsewhere.includes(trace.primary) && !trace.messages.some((message) => message.kind === 'request')) expected.push({ kind: 'request', from: -1, to: trace.primary });
  return [...Map.groupBy(expected, ({ kind, from, to }) => `${kind}/${from}/${to}`).values()].map(([message]) => ({ ...message, mark: 'expected' }));
}

/** Gives every message a send time and an arrival time. An unknown time is estimated from other messages of its kind. */
function withTimes(messages, durationUs) {
  const median = (values) => values.filter(Number.isFinite).sort((a, b) => a - b).find((_, index, all) => index === all.length >> 1);
  const usual = new Map([...Map.groupBy(messages, (message) => message.kind)].map(([kind, all]) =>
    [kind, { flight: median(all.map((one) => one.arrivedUs - one.sentUs)) ?? durationUs * 0.04, start: median(all.map((one) => one.sentUs)) ?? 0 }]));
  return messages.map((message, index) => {
    const { flight, start } = usual.get(message.kind);
    const sent = message.sentUs ?? (message.arrivedUs !== undefined ? message.arrivedUs - flight : start);
    return { ...message, index, sent: Math.max(0, sent), arrived: Math.max(sent, message.arrivedUs ?? sent + flight) };
  });
}

/** Maps microseconds to x positions, and chooses the ticks of the axis. */
function timeScale(lastUs, left, right) {
  const x = (us) => left + ((right - left) * us) / lastUs;
  const least = Math.max(1, lastUs / Math.max(3, Math.floor((right - left) / tickRoom))); // rounding makes a step up to 2.5 times as long
  const power = 10 ** Math.floor(Math.log10(least));
  const step = [1, 2, 5, 10].find((factor) => factor * power >= least) * power;
  return { x, ticks: Array.from({ length: Math.floor(lastUs / step) + 1 }, (_, index) => index * step) };
}

/** Gives each kind of message its part of the width. Two kinds of one phase share that phase's column. */
function columnsOf(trace, messages, left, right) {
  const present = new Set(messages.map((message) => message.kind));
  const usual = (usualKinds[trace.kind] ?? []).filter((kind) => kind !== 'pre-prepare' || !present.has('new-view')); // the NEW-VIEW has carried the proposal
  const kinds = [...new Set([...usual, ...present])].sort((a, b) => kindOrder.indexOf(a) - kindOrder.indexOf(b));
  const weights = kinds.map((kind) => (kinds.some((other) => other !== kind && phaseOf(other) === phaseOf(kind)) ? 0.55 : 1));
  const sum = (count) => weights.slice(0, count).reduce((a, b) => a + b, 0);
  const x = (index) => left + ((right - left) * sum(index)) / sum(kinds.length);
  const longest = (kind) => Math.max(...messages.filter((message) => message.kind === kind).map(({ from, to }) => Math.abs(from - to)));
  return kinds.map((kind, index) => ({ kind, x1: x(index), x2: x(index + 1), longest: longest(kind) }));
}

/** An arrow from a farther lane ends farther to the right, so that the heads at one receiver can be counted. */
function placeInColumn({ kind, from, to }, markAt, columns, lanes, size) {
  const { x1, x2, longest } = columns.find((column) => column.kind === kind);
  const stagger = (Math.min((x2 - x1) * 0.3, 70) * (longest - Math.abs(from - to))) / lanes;
  const start = x1 + size * ((kind === 'reply' ? 12 : 0) + (markAt === 'from' ? 15 : 0)); // after the dots
  return [start, x2 - (markAt === 'to' ? 15 * size : 6 * size + stagger)];
}

/** Groups the arrows into steps. A step has the messages of one kind that one sender sends together. */
function stepsOf(arrows, isRealTime) {
  const steps = Map.groupBy(arrows, ({ message }) => `${message.kind}/${message.from}/${message.mark === 'resent' ? message.sent : ''}`);
  return [...steps.values()].sort(([{ message: a }], [{ message: b }]) =>
    (isRealTime ? a.sent - b.sent : 0) || kindOrder.indexOf(a.kind) - kindOrder.indexOf(b.kind) || a.from - b.from);
}

/** Makes the dots that show that a replica had prepared, committed and executed. Each stands at the end of its phase. */
function dotsOf(trace, columns, time, size) {
  const ends = { prepare: 'prepared', commit: 'committed', execute: 'executed' };
  const endOf = (phase) => (phase === 'execute' ? endOf('commit') + 12 * size : columns.find((column) => column.kind === phase).x2);
  return trace.phases
    .filter(({ phase, endedUs }) => phase in ends && endedUs !== undefined)
    .map(({ phase, replica, endedUs }) => ({ what: ends[phase], phase, replica, us: endedUs, x: columns.length > 0 ? endOf(phase) : time.x(endedUs) }));
}
