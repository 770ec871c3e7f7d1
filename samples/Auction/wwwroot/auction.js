// Finds the lots, and keeps them up to date with the events of their grains. Lists the receipts of offers and bids.

const byId = (id) => document.getElementById(id);
const api = (path) => `/api/${path}`;
const post = (body) => ({ method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });
const shown = new Map(); // the element and the version of each lot
let user = null;
let found = null; // the ids that the search has found; null without a search

function show({ id, standing }) {
  const lot = shown.get(id) ?? add(id);
  if (standing.version <= lot.version) return; // the listing and the events overlap
  lot.version = standing.version;
  lot.item.querySelector('h2').textContent = standing.title;
  lot.item.querySelector('.price').textContent = standing.bidder ? `${(standing.cents / 100).toFixed(2)} by ${standing.bidder}` : 'No bids';
  lot.item.querySelector('.terms').textContent = `From ${standing.seller}. ${standing.isClosed ? 'Closed.' : `Closes at ${new Date(standing.closesAt).toLocaleTimeString()}.`}`;
  lot.item.querySelector('.payment').textContent = standing.payment ?? '';
  lot.item.querySelector('form').hidden = standing.isClosed;
}

function add(id) {
  const item = byId('lot').content.firstElementChild.cloneNode(true);
  postOnSubmit(item.querySelector('form'), `lots/${id}/bids`, (fields) => ({ cents: Math.round(fields.amount.valueAsNumber * 100) }),
    (bid) => `bid ${(bid.cents / 100).toFixed(2)} for ${item.querySelector('h2').textContent}`);
  item.hidden = found !== null && !found.has(id);
  byId('lots').append(item);
  return shown.set(id, { item, version: 0 }).get(id);
}

function postOnSubmit(form, path, bodyOf, describe) {
  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    const body = bodyOf(form.elements);
    const deed = `${user} ${describe(body)}`;
    const answer = await ask(path, post(body));
    if (typeof answer?.ledgerIndex === 'number') addReceipt(deed, answer);
  });
}

function addReceipt(deed, { detail, ledgerIndex, receipt, receiptProblem }) {
  const item = byId('receipt').content.firstElementChild.cloneNode(true);
  const [text, download, check] = item.children;
  text.textContent = `Entry ${ledgerIndex}: ${deed}${detail ? ', and was refused' : ''}.`;
  if (receipt) {
    download.download = `${ledgerIndex}.tlog-proof`;
    download.href = `data:application/octet-stream,${encodeURIComponent(receipt)}`;
    check.href = `audit.html#${new URLSearchParams({ receipt })}`;
  } else {
    item.replaceChildren(text, ` There is no receipt yet. ${receiptProblem}`);
  }

  byId('receipts').querySelector('ul').prepend(item);
  byId('receipts').hidden = false;
}

/** Returns the answer, or null if there is none. Shows why, unless it is a success. */
async function ask(path, request) {
  const response = await fetch(api(path), request).catch(() => null);
  const answer = (await response?.json().catch(() => null)) ?? null;
  byId('problem').textContent = response?.ok && answer ? '' : (answer?.detail ?? 'The auction does not answer.');
  return answer;
}

async function search(text) {
  const lots = await ask(`lots?${new URLSearchParams({ text })}`);
  if (!Array.isArray(lots)) return;
  found = text ? new Set(lots.map((lot) => lot.id)) : null;
  lots.forEach(show);
  shown.forEach(({ item }, id) => (item.hidden = found !== null && !found.has(id)));
}

async function showUser() {
  user = (await ask('login'))?.name;
  byId('who').textContent = user ? `You are ${user}.` : 'Nobody is logged in.';
}

byId('login').addEventListener('submit', async (event) => {
  event.preventDefault();
  await fetch(api('login'), post({ name: event.target.elements.person.value }));
  await showUser();
});
byId('search').addEventListener('submit', (event) => {
  event.preventDefault();
  search(event.target.elements.text.value);
});
postOnSubmit(byId('offer'), 'lots', (fields) => ({ title: fields.lot.value, seconds: fields.seconds.valueAsNumber }), (offer) => `offered ${offer.title}`);
new EventSource(api('changes')).onmessage = (event) => show(JSON.parse(event.data));
showUser();
search('');
