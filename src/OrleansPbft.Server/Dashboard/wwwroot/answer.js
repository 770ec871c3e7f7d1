// Shows the result of the user's last action in the line above the diagram.

import { byId, el, replace, setAttribute } from './dom.js';
import { showText } from './values.js';

const shownChars = 200; // a longer result would push the diagram off the screen

/** Shows a result, with an optional detail. */
export function say(text, detail) {
  answer(text, detail, null);
}

/** Shows why something was refused or did not work. */
export function complain(text, detail) {
  answer(text, detail, '');
}

function answer(text, detail, problem) {
  setAttribute(byId('answer'), 'data-problem', problem);
  const showAll = () => {
    replace(result, showText(text, Infinity));
    result.classList.add('whole');
    more.remove();
  };
  const result = el('strong', { onclick: (event) => event.target.closest('button') && showAll() }, showText(text, shownChars));
  const more = el('button', { type: 'button', class: 'link', onclick: showAll }, 'Show all');
  replace(byId('answer'), result, detail ? el('span', { class: 'faint' }, detail) : null);
  if (result.scrollHeight > result.clientHeight + 1) result.after(more); // the style shows only three lines
}
