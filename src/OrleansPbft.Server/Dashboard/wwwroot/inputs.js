// Keeps the browser from sending what the user has not meant.

export function guardInputs() {
  // An answer may move the page between the halves of a double click, so the second half can hit another control.
  document.addEventListener('click', (event) => {
    if (event.detail < 2 || !event.target.closest(':is(#kv-form, #grain-methods) :is(button, a)')) return;
    event.preventDefault();
    event.stopPropagation();
  }, { capture: true });
  document.addEventListener('keydown', (event) => {
    if (event.repeat && event.key === 'Enter' && event.target.closest('#kv-form')) event.preventDefault();
  }, { capture: true });

  // A field of one line would join the pasted lines.
  document.addEventListener('paste', (event) => {
    if (!event.target.matches?.('input') || !/[\r\n]/.test(event.clipboardData.getData('text').trimEnd())) return;
    event.preventDefault();
    refuse(event.target, 'Nothing was pasted, because this field takes only one line.');
  });
}

/** Shows a problem at a field. */
export function refuse(input, problem) {
  input.setCustomValidity(problem);
  input.reportValidity();
  for (const name of ['input', 'blur']) input.addEventListener(name, () => input.setCustomValidity(''), { once: true });
}
