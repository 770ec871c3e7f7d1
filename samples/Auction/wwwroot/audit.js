// Has the server check a receipt whenever its text changes, and helps to forge one.

const byId = (id) => document.getElementById(id);
const text = byId('text');
const extraLine = /(?<=^extra )(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/m; // base64, with the call inside
const amount = /(?<="call":"Bid","args":\{"\w+":)\d+/;

const extraOf = (receipt) => atob(extraLine.exec(receipt)?.[0] ?? '');

/** Changes the first digit of a bid. The length stays the same, so the receipt is still well formed. */
function forge(receipt) {
  const extra = extraOf(receipt).replace(amount, (cents) => (cents[0] === '9' ? '1' : '9') + cents.slice(1));
  return receipt.replace(extraLine, btoa(extra));
}

/** Shows a receipt. If it is a forged one, Undo goes back to the original. */
function load(receipt, original = null) {
  text.value = receipt;
  check(original);
}

async function check(original = null) {
  const receipt = text.value;
  const cents = amount.exec(extraOf(receipt))?.[0];
  byId('forgery').hidden = cents === undefined;
  byId('claim').textContent = cents === undefined ? '' : `It claims a bid of ${(cents / 100).toFixed(2)}.`;
  byId('change').disabled = original !== null;
  byId('undo').hidden = original === null;
  byId('undo').onclick = () => load(original);
  showVerdict('', '', '');
  if (receipt === '') return;

  const verdict = await fetch('audit/checks', { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify({ receipt }) })
    .then((response) => (response.ok ? response.json() : null)).catch(() => null);
  if (receipt !== text.value) return; // it was edited meanwhile
  if (verdict === null) showVerdict('unknown', 'It was not checked.', 'The auction does not answer.');
  else if (verdict.isValid) showVerdict('valid', '✓ The receipt is valid.', verdict.explanation);
  else showVerdict('invalid', '✕ The receipt is not valid.', verdict.explanation);
}

function showVerdict(kind, title, explanation) {
  byId('verdict').className = kind;
  byId('verdict').querySelector('strong').textContent = title;
  byId('verdict').querySelector('pre').textContent = explanation;
}

text.addEventListener('input', () => check());
byId('change').addEventListener('click', () => load(forge(text.value), text.value));
byId('file').addEventListener('change', async ({ target }) => load((await target.files[0]?.text()) ?? ''));
load(new URLSearchParams(location.hash.slice(1)).get('receipt') ?? '');
