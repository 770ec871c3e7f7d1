// Asks the user for one value in a dialog.

import { setText } from './dom.js';

/** Shows a dialog with a form, an input and a button to cancel. Returns the input, or null if the user cancels. */
export function ask(dialog, reason) {
  const form = dialog.querySelector('form');
  const input = dialog.querySelector('input');
  setText(dialog.querySelector('.warning'), reason ?? '');
  input.value = '';
  dialog.showModal();
  return new Promise((resolve) => {
    const done = (answer) => {
      dialog.close();
      input.value = ''; // so that a token does not stay in the page
      resolve(answer);
    };
    form.onsubmit = (event) => {
      event.preventDefault(); // the Content Security Policy forbids submitting forms
      const answer = input.value.trim();
      if (answer !== '') done(answer);
    };
    dialog.querySelector('.cancel').onclick = () => done(null);
    dialog.oncancel = (event) => { // the user has pressed Escape
      event.preventDefault();
      done(null);
    };
  });
}
