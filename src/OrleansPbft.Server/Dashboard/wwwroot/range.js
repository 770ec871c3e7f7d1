// The form that selects values of an index, or keys of a collection: leading parts, and a prefix or bounds for the next.

import { el, replace } from './dom.js';

const inputsOf = { is: ['value'], 'begins with': ['prefix'], between: ['from', 'before'] };
const timeTypes = /^DateTime(Offset)?\??$/;

/** parts are the { name, type } of the value. search(range) gets the parameters for the query string. */
export function rangeForm(name, parts, search) {
  const rows = parts.map((part) => rowOf(part.name || name, part.type));
  const descending = el('input', { type: 'checkbox' });
  const onsubmit = (event) => {
    event.preventDefault(); // the Content Security Policy forbids submitting forms
    for (const input of event.target.querySelectorAll('[data-time]')) input.value = completeTime(input.value);
    const filled = [...new FormData(event.target)].filter(([, text]) => text !== '');
    const value = filled.filter(([parameter]) => parameter === 'value').map(([, text]) => text);
    search({ ...Object.fromEntries(filled), value, descending: descending.checked });
  };
  // A part can be limited only if all parts before it have a value.
  const oninput = () => rows.slice(1).forEach((row, previous) => {
    row.disabled = rows[previous].disabled || !rows[previous].elements.value?.value;
  });
  oninput();
  return el('form', { class: 'range', 'aria-label': `Search by ${name}`, autocomplete: 'off', onsubmit, oninput }, ...rows,
    el('p', { class: 'row' }, el('label', { class: 'check' }, descending, 'largest first'), el('button', { type: 'submit' }, 'Search')));
}

/** The replicas take only a whole time. A date alone means its midnight, and a time without a zone means UTC. */
function completeTime(text) {
  const [, date, minutes = '00:00', seconds = ':00', zone = 'Z'] = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:[\d.]+)?(Z|[+-]\d\d:\d\d)?)?$/.exec(text.trim()) ?? [];
  return date ? `${date}T${minutes}${seconds}${zone}` : text;
}

function rowOf(name, type) {
  const inputs = el('span', { class: 'row' });
  const draw = () => replace(inputs, ...inputsOf[comparison.value].map((parameter) =>
    el('input', { name: parameter, 'aria-label': `${name} ${parameter}`, placeholder: parameter === 'value' ? `any ${type}` : parameter, 'data-time': timeTypes.test(type), spellcheck: 'false' })));
  const comparison = el('select', { 'aria-label': `Compare ${name}`, oninput: draw },
    ...Object.keys(inputsOf).filter((word) => word !== 'begins with' || type === 'String').map((word) => el('option', {}, word)));
  draw();
  return el('fieldset', {}, el('span', { class: 'faint' }, name), comparison, inputs);
}
