// Formats numbers, times and lists.

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });

/** Formats a time in microseconds: 412 µs, 1.83 ms, 2.10 s. */
export function duration(us) {
  if (us === null || us === undefined || !Number.isFinite(us)) return '–';
  const size = Math.abs(us);
  if (size < 1000) return `${Math.round(us)} µs`;
  if (size < 999_500) return `${significant(us / 1000)} ms`;
  return `${significant(us / 1_000_000)} s`;
}

/** Formats the times along an axis, with enough digits to tell neighbours apart. */
export function durations(times) {
  const words = times.map(duration);
  if (words.every((word, index) => word !== words[index - 1])) return words;
  return times.map((us) => (us < 1000 ? duration(us) : us < 1_000_000 ? `${(us / 1000).toFixed(2)} ms` : `${(us / 1_000_000).toFixed(4)} s`));
}

function significant(value) {
  const size = Math.abs(value);
  return value.toFixed(size < 9.995 ? 2 : size < 99.95 ? 1 : 0);
}

/** Formats a whole number: 12,345. */
export function count(value) {
  return whole.format(value);
}

/** Formats a rate or a mean, with one decimal if it is below 100. */
export function rate(value) {
  return value > 0 && value < 99.95 ? value.toFixed(1) : whole.format(value);
}

/** Formats a size: 16.0 KiB. */
export function bytes(value) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  for (; value >= 1024 && unit < units.length - 1; unit++) value /= 1024;
  return `${unit === 0 ? value : value.toFixed(1)} ${units[unit]}`;
}

/**
 * Formats a point in time, in the browser's time zone: 17:05:13 for today, and 2027-01-04 17:05:13 for another day. All
 * pages use this form.
 */
export function time(moment) {
  const local = (date) => new Date(date - date.getTimezoneOffset() * 60_000).toJSON();
  const [day, clock] = local(new Date(moment))?.split(/[T.]/) ?? [];
  return !clock ? '–' : local(new Date()).startsWith(day) ? clock : `${day} ${clock}`;
}

/** A time as the replicas read it, in UTC; null if it is not valid. */
export function iso(moment) {
  return new Date(moment).toJSON();
}

/** Joins items in words: 0, 1 and 2. */
export function list(items) {
  return items.length < 2 ? items.join('') : `${items.slice(0, -1).join(', ')} and ${items.at(-1)}`;
}

/** The beginning of a digest, which is enough for people to tell digests apart. */
export function shortDigest(digest) {
  return digest ? digest.slice(0, 8) : '–';
}

/** Adds a noun to a number: 1 replica, 2 replicas. */
export function plural(number, noun) {
  return `${count(number)} ${noun}${number === 1 ? '' : 's'}`;
}

/** Scripts in whose words a joiner or a non-joiner is part of the spelling. */
const joining = ['Arab', 'Syrc', 'Deva', 'Beng', 'Guru', 'Gujr', 'Orya', 'Taml', 'Telu', 'Knda', 'Mlym', 'Sinh'].map((script) => `\\p{scx=${script}}`).join('');
const spelt = String.raw`(?<=[\p{ExtPict}\p{EMod}\ufe0f])\u200d(?=\p{ExtPict})|(?<=[${joining}])[\u200c\u200d](?=[${joining}])`;
const invisible = new RegExp(String.raw`(?!${spelt})[\p{Cc}\p{Cf}]`, 'gu');

/** Escapes the characters of an untrusted text that are invisible, or that change the direction of its neighbours. */
export function visible(text) {
  return text === '' ? '""' : text.replace(invisible, escapeAll);
}

/** Also escapes the spaces at both ends, which make it another key. */
export function visibleKey(key) {
  return visible(key).replace(/^\s+|(?<!\s)\s+$/gu, escapeAll);
}

function escapeAll(text) {
  return Array.from(text, (character) => `\\u{${character.codePointAt(0).toString(16)}}`).join('');
}
