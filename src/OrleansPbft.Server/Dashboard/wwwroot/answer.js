// The line above the diagram with the silo's answer to what the user did last.

import { byId, el, replace, setAttribute } from './dom.js';

/** Shows an answer, and a detail if there is one. */
export function say(text, detail) {
  answer(text, detail, null);
}

/** Shows why something was refused or did not work. */
export function complain(text, detail) {
  answer(text, detail, '');
}

function answer(text, detail, problem) {
  setAttribute(byId('answer'), 'data-problem', problem);
  replace(byId('answer'), el('strong', {}, text), detail ? el('span', { class: 'faint' }, detail) : null);
}
