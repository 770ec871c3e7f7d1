// Lists the lots, and keeps them up to date with the events of their grains.

const byId = (id) => document.getElementById(id);
const api = (path) => `/api/${byId('user').value}/${path}`;
const shown = new Map(); // the element and the version of each lot

function show({ id, standing }) {
  const lot = shown.get(id) ?? add(id);
  if (standing.version <= lot.version) return; // the listing and the events overlap
  lot.version = standing.version;
  lot.item.querySelector('h2').textContent = standing.title;
  lot.item.querySelector('.price').textContent = standing.bidder ? `${(standing.cents / 100).toFixed(2)} by ${standing.bidder}` : 'No bids';
  lot.item.querySelector('.terms').textContent = `From ${standing.seller}. ${standing.isClosed ? 'Closed.' : `Closes at ${new Date(standing.closesAt).toLocaleTimeString()}.`}`;
  lot.item.querySelector('form').hidden = standing.isClosed;
}

function add(id) {
  const item = byId('lot').content.firstElementChild.cloneNode(true);
  postOnSubmit(item.querySelector('form'), `lots/${id}/bids`, (fields) => ({ cents: Math.round(fields.amount.valueAsNumber * 100) }));
  byId('lots').append(item);
  return shown.set(id, { item, version: 0 }).get(id);
}

function postOnSubmit(form, path, bodyOf) {
  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    await ask(path, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(bodyOf(form.elements)) });
  });
}

/** Returns the answer, or shows why there is none and returns null. */
async function ask(path, request) {
  const answer = await fetch(api(path), request).catch(() => null);
  const problem = answer?.ok ? '' : ((await answer?.json().catch(() => null))?.detail ?? 'The auction does not answer.');
  byId('problem').textContent = problem;
  return problem ? null : answer;
}

async function list(after) {
  const page = await (await ask(`lots${after ? `?after=${after}` : ''}`))?.json();
  if (!page) return;
  page.lots.forEach(show);
  byId('more').hidden = !page.next;
  byId('more').onclick = () => list(page.next);
}

postOnSubmit(byId('offer'), 'lots', (fields) => ({ title: fields.lot.value, seconds: fields.seconds.valueAsNumber }));
new EventSource(api('changes')).onmessage = (event) => show(JSON.parse(event.data));
list();
