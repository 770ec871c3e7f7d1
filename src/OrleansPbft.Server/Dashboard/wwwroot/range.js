// The form that selects values of an index, or keys of a collection: leading parts, and a prefix or bounds for the next.

import { el, replace } from './dom.js';
import { iso } from './format.js';
import { refuse } from './inputs.js';

const inputsOf = { is: ['value'], 'begins with': ['prefix'], between: ['from', 'before'] };
const dayMs = 86_400_000;
const timeTypes = /^(DateTime(Offset)?|DateOnly)\??$/;

/** parts are the { name, type } of the value. search(range) gets the parameters for the query string. */
export function rangeForm(name, parts, search) {
  const rows = parts.map((part) => rowOf(part.name || name, part.type));
  const descending = el('input', { type: 'checkbox' });
  const onsubmit = (event) => {
    event.preventDefault(); // the Content Security Policy forbids submitting forms
    const filled = [...event.target.querySelectorAll('input[name]:enabled')].filter((input) => input.value !== '');
    const range = { value: [], descending: descending.checked };
    for (const input of filled) {
      const problem = addTo(range, input, input === filled.at(-1));
      if (problem) return refuse(input, problem);
    }

    search(range);
  };
  // A part can be limited only if all parts before it have a value.
  const oninput = () => rows.slice(1).forEach((row, previous) => {
    row.disabled = rows[previous].disabled || !rows[previous].elements.value?.value;
  });
  oninput();
  return el('form', { class: 'range', 'aria-label': `Search by ${name}`, autocomplete: 'off', onsubmit, oninput }, ...rows,
    el('p', { class: 'row' }, el('label', { class: 'check' }, descending, 'largest first'), el('button', { type: 'submit' }, 'Search')));
}

/** Adds a field to the parameters of a search. Returns what is wrong with it, if anything. */
function addTo(range, input, isLast) {
  const type = input.dataset.time;
  const span = type && spanOf(input.value.trim());
  if (type?.startsWith('DateOnly')) {
    if (span?.ms !== dayMs) return 'Write a date, such as 2027-01-09.';
  } else if (type) {
    if (!span) return 'Write a date or a time, such as 2027-01-09 or 2027-01-09 17:30.';
    if (input.name === 'value' && span.ms > 0 && isLast) {
      Object.assign(range, { from: span.start, before: iso(Date.parse(span.start) + span.ms) });
      return null;
    }

    input.value = span.start; // shows the exact time for which the search asks
  }

  if (input.name === 'value') range.value.push(input.value);
  else range[input.name] = input.value;
  return null;
}

/**
 * Reads a day, a minute, a second or an exact time as { start, ms }; null if the text is none. The replicas take only a
 * whole time. Without a zone it is in UTC.
 */
function spanOf(text) {
  const [, date, minutes, seconds, fraction = '', zone = 'Z'] = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?:(:\d\d)(\.\d+)?)?(Z|[+-]\d\d:\d\d)?)?$/.exec(text) ?? [];
  const start = `${date}T${minutes ?? '00:00'}${seconds ?? ':00'}${fraction}${zone}`;
  if (Number.isNaN(Date.parse(start)) || !iso(date)?.startsWith(date)) return null; // February 30 would become March 2
  return { start, ms: fraction ? 0 : seconds ? 1000 : minutes ? 60_000 : dayMs };
}

function rowOf(name, type) {
  const inputs = el('span', { class: 'row' });
  const draw = () => replace(inputs, ...inputsOf[comparison.value].map((parameter) =>
    el('input', { name: parameter, 'aria-label': `${name} ${parameter}`, placeholder: parameter === 'value' ? `any ${type}` : parameter, 'data-time': timeTypes.test(type) && type, spellcheck: 'false' })));
  const comparison = el('select', { 'aria-label': `Compare ${name}`, oninput: draw },
    ...Object.keys(inputsOf).filter((word) => word !== 'begins with' || type === 'String').map((word) => el('option', {}, word)));
  draw();
  return el('fieldset', {}, el('span', { class: 'faint' }, name), comparison, inputs);
}
