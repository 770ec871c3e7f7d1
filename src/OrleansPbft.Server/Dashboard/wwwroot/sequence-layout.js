// Computes the positions in a message sequence diagram, which sequence.js draws. As in the paper of Castro and Liskov, there is a line for the client
// and for each replica, and time goes to the right. Each message is an arrow from when it was sent to when it arrived.

import { messageKinds } from './kinds.js';

const gutter = 88; // the width reserved for the names of the lanes (the participants' lines)
const rightMargin = 28;
const bandHeight = 30;
const bottom = 30; // the height reserved for the time axis
const minWidth = 330; // in a narrower window the diagram scrolls
const maxLaneGap = 60;
const minLaneGap = 19;
const laneGapTight = 30; // lanes that are closer than this get short names and small symbols
const diagramHeight = 370;
const tickRoom = 110;
const density = 0.72;
const kindOrder = Object.keys(messageKinds);

/** Lays out a trace.
 *  options.width is the width of the panel, and options.scale the size of a unit in it. options.zoom is how many times wider the diagram is.
 *  options.even makes all phases equally wide. Otherwise their width shows how long they took. */
export function layOut(trace, options) {
  const lanes = lanesOf(trace);
  const laneGap = Math.max(minLaneGap, Math.min(maxLaneGap, diagramHeight / Math.max(1, lanes.length - 1)));
  const isTight = laneGap < laneGapTight;
  const laneY = new Map(lanes.map((lane, index) => [lane, bandHeight + 22 + index * laneGap]));
  const height = bandHeight + 22 + (lanes.length - 1) * laneGap + 22 + bottom;
  const width = Math.max(minWidth, options.width / options.scale) * options.zoom;
  const messages = complete(trace);
  const starts = startsOf(messages);
  const time = timeScale(trace, messages, starts, options.even, gutter + 14, width - rightMargin);
  const arrows = messages.map((message) => arrowOf(message, time.x, laneY));
  return {
    width,
    height,
    gutter,
    scale: options.scale,
    axisY: height - bottom + 4,
    lanes: lanes.map((id) => ({ id, y: laneY.get(id), isPrimary: id === trace.primary, name: nameOfLane(id, id === trace.primary, isTight) })),
    isTight,
    arrows,
    steps: stepsOf(arrows),
    bands: bandsOf(starts, time.x, width - rightMargin),
    ticks: time.ticks,
    dots: dotsOf(trace, time.x, laneY),
    x: time.x,
  };
}

function nameOfLane(id, isPrimary, isTight) {
  return id < 0 ? 'client' : isTight ? String(id) : `${isPrimary ? 'primary' : 'replica'} ${id}`;
}

function lanesOf(trace) {
  const replicas = Array.from({ length: trace.replicas }, (_, id) => id);
  return trace.messages.some((message) => message.from < 0 || message.to < 0) ? [-1, ...replicas] : replicas;
}

/**
 * Gives every message a send time and an arrival time. An unknown time is estimated from other messages of the same
 * kind.
 */
function complete(trace) {
  const flights = Map.groupBy(trace.messages.filter((one) => one.sentUs !== undefined && one.arrivedUs !== undefined), (one) => one.kind);
  const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];
  const typical = (kind) => {
    const known = flights.get(kind);
    return known ? Math.max(1, median(known.map((one) => one.arrivedUs - one.sentUs))) : Math.max(1, trace.durationUs * 0.08);
  };
  const starts = Map.groupBy(trace.messages.filter((one) => one.sentUs !== undefined), (one) => one.kind); // includes replies, whose arrival is never known
  const usualStart = (kind) => median(starts.get(kind)?.map((one) => one.sentUs) ?? [0]);
  return trace.messages.map((message, index) => {
    const flight = typical(message.kind);
    const sent = message.sentUs ?? (message.arrivedUs !== undefined ? message.arrivedUs - flight : usualStart(message.kind));
    const arrived = message.arrivedUs ?? sent + flight;
    return { ...message, index, sent: Math.max(0, sent), arrived: Math.max(sent, arrived) };
  });
}

/**
 * Maps microseconds to x positions. If `even` is true, each phase gets a band of the same width, over which its send
 * and arrival times are spread. Their order is kept, but distances no longer show durations.
 */
function timeScale(trace, messages, starts, even, left, right) {
  const last = Math.max(trace.durationUs, 1, ...messages.map((message) => message.arrived));
  const room = right - left;
  if (!even) {
    const x = (us) => left + (room * us) / last;
    const step = niceStep(last / Math.max(2, Math.floor(room / tickRoom)));
    const ticks = [];
    for (let us = 0; us <= last; us += step) ticks.push({ us, x: x(us) });
    return { x, ticks };
  }

  const moments = [...new Set([0, last, ...messages.flatMap((message) => [message.sent, message.arrived])])].sort((a, b) => a - b);
  const bandRoom = room / starts.length;
  const places = moments.map((us) => {
    const band = starts.findLastIndex((start) => start.us <= us);
    return { us, band };
  });
  const inBand = Map.groupBy(places, (place) => place.band);
  for (const [band, all] of inBand) {
    const isLast = band === starts.length - 1;
    all.forEach((place, index) => {
      // Place the times closer together towards the band's end. With even spacing, the arrows from one replica to all
      // others would overlap in one line.
      const part = (index / Math.max(1, isLast ? all.length - 1 : all.length)) ** density;
      place.x = left + (band + part) * bandRoom;
    });
  }

  const x = (us) => {
    const next = places.findIndex((place) => place.us >= us);
    if (next <= 0) return next < 0 ? right : left;
    const [a, b] = [places[next - 1], places[next]];
    return a.x + ((b.x - a.x) * (us - a.us)) / (b.us - a.us);
  };
  const ticks = [];
  for (const place of places) {
    if (ticks.length === 0 || place.x - ticks.at(-1).x >= tickRoom) ticks.push({ us: place.us, x: place.x });
  }

  return { x, ticks };
}

function niceStep(least) {
  const power = 10 ** Math.floor(Math.log10(Math.max(least, 1)));
  return [1, 2, 5, 10].find((factor) => factor * power >= least) * power;
}

function arrowOf(message, x, laneY) {
  const x1 = x(message.sent);
  const y1 = laneY.get(message.from);
  const x2 = Math.max(x1 + 1, x(message.arrived));
  const y2 = laneY.get(message.to);
  // If a message did not arrive, or one end is unknown, only the part at the known end is drawn.
  const isFrom = message.arrivedUs === undefined || message.sentUs !== undefined;
  const part = message.mark === 'missing' ? 0.55 : message.mark === 'unseen' ? 0.5 : 1;
  const cut = (a, b) => a + (b - a) * part;
  const ends = isFrom
    ? { x1, y1, x2: cut(x1, x2), y2: cut(y1, y2) }
    : { x1: x2 - (x2 - x1) * part, y1: y2 - (y2 - y1) * part, x2, y2 };
  return { ...ends, message, hasHead: message.mark !== 'missing' && (part === 1 || !isFrom) };
}

/** Groups the arrows into steps. A step has the messages of one kind that one sender sends together. */
function stepsOf(arrows) {
  const steps = Map.groupBy(arrows, ({ message }) => `${message.kind}/${message.from}/${message.mark === 'resent' ? message.sent : ''}`);
  return [...steps.values()].sort((a, b) => a[0].message.sent - b[0].message.sent || rank(a) - rank(b) || a[0].message.from - b[0].message.from);
}

function rank(step) {
  return kindOrder.indexOf(step[0].message.kind);
}

/** Finds when each phase begins, which is when the first message of its kind is sent. Replicas can be in different phases at the same time, and
 *  the waterfall shows the phase of each. */
function startsOf(messages) {
  const first = new Map();
  for (const message of messages) {
    if (message.mark === 'resent') continue;
    first.set(message.kind, Math.min(first.get(message.kind) ?? Infinity, message.sent));
  }

  const starts = [...first].map(([kind, us]) => ({ kind, us })).sort((a, b) => a.us - b.us || kindOrder.indexOf(a.kind) - kindOrder.indexOf(b.kind));
  return starts.length > 0 ? [{ ...starts[0], us: 0 }, ...starts.slice(1)] : [{ kind: '', us: 0 }];
}

/** Makes a band for each phase, from its beginning to the beginning of the next. */
function bandsOf(starts, x, right) {
  return starts.map(({ kind, us }, index) => ({ kind, x1: x(us), x2: index + 1 < starts.length ? x(starts[index + 1].us) : right }));
}

/** Makes the dots that show when each replica had prepared, committed and executed. */
function dotsOf(trace, x, laneY) {
  const ends = { prepare: 'prepared', commit: 'committed', execute: 'executed' };
  return trace.phases
    .filter((phase) => phase.phase in ends && phase.endedUs !== undefined && laneY.has(phase.replica))
    .map((phase) => ({ what: ends[phase.phase], replica: phase.replica, us: phase.endedUs, x: x(phase.endedUs), y: laneY.get(phase.replica) }));
}
