// The market. All that it shows of the grains comes from signed reads with verified receipts.
import { Commitment } from 'orleanspbft';
import { activity, isUnresolved, read, send, write } from './calls.js';
import { article, bold, byId, element, fetchText, note, row } from './dom.js';
import { cluster, people, signIn } from './users.js';

const secondsToReveal = 600;

let me;
let historyOf = 'rug';

const coin = () => me.client.grain('Token', 'coin');
const account = (name = me.name) => me.client.grain('Account', name);
const shownAccount = () => account(byId('holder').value);
const catalog = () => me.client.grain('Catalog', 'all');
const asset = (id) => me.client.grain('Asset', id);
const auction = (id) => me.client.grain('Auction', id);

const call = async (title, grain, method, args) =>
  write(me.name, `${me.name} ${title}`, await grain.sign(method, args));

const coins = (amount) => `${BigInt(amount).toLocaleString('en')} coins`;
const clock = (time) => new Date(time).toLocaleTimeString();
const button = (text, action) => element('button', { type: 'button', onclick: () => act(action) }, text);
const optionsOf = (persons) => persons.map(({ name }) => new Option(name));
const traders = people.filter(({ name }) => !name.startsWith('auditor@'));
const others = () => traders.filter(({ name }) => name !== me.name);

// Money

onSubmit(byId('pay'), ({ to, amount }) =>
  call(`pays ${coins(amount)} to ${to}`, shownAccount(), 'Pay', { to, amount }),
);
onSubmit(byId('mint'), ({ amount }) => call(`proposes ${coins(amount)}`, coin(), 'ProposeMint', { amount }));

function paymentsView({ key, entries, last, isComplete }) {
  const extent = isComplete ? '' : article(note(`From the newest ${entries.length} of ${last} entries.`));
  return [...entries.map((entry) => paymentView(key, entry)), extent];
}

/** The replicas wrote these events, so they say what was paid, however the payer spelt the call. */
function paymentView(key, { number, events }) {
  const moved = events.find(({ name }) => name === 'Moved')?.data;
  if (!moved) return '';
  const text = `${coins(moved.amount)} from ${moved.from ?? 'the mint'} to ${moved.to ?? 'nobody'}`;
  const prove = async () => {
    const { receipt } = await account(key).history({ number, parts: 'Events' }); // without the balance
    const detail = 'The receipt shows this payment, but no balance.';
    activity.unshift({ verdict: 'Done', title: `${me.name} proves ${text}`, detail, receipt: receipt.text });
  };
  return element('article', { className: 'row' }, element('p', { className: 'grow' }, text), button('Prove', prove));
}

function proposalView({ proposer, number, amount }) {
  const approve = () => call(`approves ${coins(amount)} for ${proposer}`, coin(), 'ApproveMint', { proposer, number });
  const text = element('p', { className: 'grow' }, `${proposer} proposes ${coins(amount)}`);
  return element('article', { className: 'row' }, text, button('Approve', approve));
}

// Assets

onSubmit(byId('register'), ({ asset: id, colour, size, value }) => {
  const facts = { colour, size: Number(size), owner: byId('owner').value, value };
  return call(`registers the ${id}`, asset(id), 'Create', { facts });
});

function assetsView({ items, next }) {
  const remarks = [
    items.length === 0 && 'No assets.',
    next && `These are only the first ${items.length}.`,
  ];
  return [...items.map(assetView), ...remarks.filter(Boolean).map((remark) => article(note(remark)))];
}

function assetView({ id, facts }) {
  const swatch = element('span', { className: 'swatch' });
  swatch.style.backgroundColor = facts.colour;
  const to = element('select', { ariaLabel: 'New owner' }, ...optionsOf(others()));
  const give = () => call(`gives the ${id} to ${to.value}`, asset(id), 'Give', { to: to.value });
  const sell = () => call(`offers the ${id}`, auction(watch(crypto.randomUUID())), 'Open', { asset: `Asset/${id}` });
  const showHistory = () => (historyOf = id);
  const forOwner = facts.owner === me.name ? [button('Sell', sell), button('Give to', give), to] : [];
  return article(
    swatch,
    bold(id),
    note(`${facts.colour}, ${facts.size} cm, valued at ${coins(facts.value)}`),
    row(button('History', showHistory), ...forOwner),
  );
}

function historyView({ number, time, method, caller, changes }) {
  const owner = changes.find(({ name }) => name === 'facts')?.value?.owner;
  const cause = caller ? `signed by ${caller.clientName}` : "at the auction's deadline";
  return article(bold(`${number}. ${method}`), owner && ` → ${owner}`, note(`${clock(time)}, ${cause}`));
}

// Auctions

const watchKey = () => `${cluster.id}/${me.name}/auctions`;
const watched = () => JSON.parse(localStorage.getItem(watchKey())) ?? [];
const setWatched = (ids) => localStorage.setItem(watchKey(), JSON.stringify([...new Set(ids)]));

function watch(id) {
  setWatched([...watched(), id]);
  return id;
}

/** Reads the latest auctions, and the user's own, which a rival could otherwise hide behind newer ones. */
async function readAuctions() {
  const { value: latest } = await catalog().read('LatestAuctions');
  const hidden = watched().filter((id) => !latest.some((standing) => standing.id === id));
  const own = await Promise.all(hidden.map(async (id) => (await auction(id).read('Show')).value));
  const auctions = [...own.filter(Boolean), ...latest];
  const running = auctions.filter(({ outcome }) => outcome.phase !== 'Ended').map(({ id }) => id);
  setWatched(watched().filter((id) => running.includes(id)));
  return { value: auctions };
}

async function bid(id, price) {
  const salt = Commitment.newSalt();
  const seal = await Commitment.create({ salt, grain: `Auction/${id}`, committer: me.name, value: price });
  localStorage.setItem(seal, JSON.stringify({ price, salt })); // without these, the bid stays sealed
  await call('makes a sealed bid', auction(watch(id)), 'Bid', { seal });
}

/** Both calls disclose the price. So the page offers this only once a receipt has proven that the bidding is closed. */
async function reveal(id, seal) {
  const opening = localStorage.getItem(seal);
  if (!opening) throw new Error('Reveal this bid in the browser that made it.');
  const { price, salt } = JSON.parse(opening);
  const spender = `Auction/${id}`;
  const { value: current } = await account().read('Allowance', { spender });
  const allowance = { spender, current, amount: price };
  if (await call(`lets the auction collect ${coins(price)}`, account(), 'Approve', allowance))
    await call(`reveals a bid of ${coins(price)}`, auction(id), 'Reveal', { price, salt });
}

function auctionView(standing) {
  const { offer, bids, deadline, outcome } = standing;
  const status = {
    Open: 'Open for bids.',
    Closed: `Closed. Reveal by ${clock(deadline)}.`,
    Ended: outcome.winner ? `Sold to ${outcome.winner} for ${coins(outcome.price)}.` : 'Not sold.',
  };
  return article(
    bold(offer.asset.slice('Asset/'.length)),
    ` from ${offer.seller}`,
    element('p', {}, status[outcome.phase]),
    ...bids.map(({ bidder, seal, price }) =>
      note(`${bidder}: ${price ? coins(price) : `sealed as ${seal.slice(0, 12)}…`}`),
    ),
    outcome.phase !== 'Ended' && (offer.seller === me.name ? sellerControls(standing) : bidderControls(standing)),
  );
}

function sellerControls({ id, outcome }) {
  const close = () => call('closes the bidding', auction(watch(id)), 'Close', { secondsToReveal });
  const end = () => call('ends the auction', auction(id), 'End');
  return row(outcome.phase === 'Open' ? button('Close bidding', close) : button('End auction', end));
}

function bidderControls({ id, bids, outcome }) {
  if (outcome.phase === 'Closed') {
    const sealed = bids.find(({ bidder, price }) => bidder === me.name && !price);
    return sealed && row(button('Reveal', () => reveal(id, sealed.seal)));
  }
  const input = element('input', { name: 'price', type: 'number', min: 1, required: true });
  const submit = element('button', { className: 'primary' }, 'Bid');
  const form = element('form', { className: 'row' }, element('label', {}, 'Price', input), submit);
  onSubmit(form, ({ price }) => bid(id, String(BigInt(price)))); // the grain hashes 7, and not 007
  return form;
}

// The page

function activityView(entry) {
  const { verdict, title, detail, receipt } = entry;
  const file = { download: 'receipt.tlog-proof', href: `data:text/plain,${encodeURIComponent(receipt)}` };
  return element(
    'article',
    { className: verdict },
    bold(`${verdict}: `),
    title,
    note(`${detail} `, receipt && element('a', file, 'Receipt')),
    isUnresolved(entry) && note('The call may have run, so do not repeat it. Ask again when the server is honest.'),
    isUnresolved(entry) && button('Ask again', () => send(entry)),
  );
}

/** Fills a part of the page with a proven value, and never with any other. */
async function show(part, reading, view) {
  const value = await read(`${me.name} reads the ${part}`, reading);
  const unproven = element('span', { className: 'unproven' }, 'Not shown, because no receipt proves it.');
  byId(part).replaceChildren(...(value === undefined ? [unproven] : view(value)));
}

function refresh() {
  byId('history-title').textContent = `History of the ${historyOf}`;
  return Promise.all([
    show('balance', shownAccount().read('Balance'), (balance) => [bold(coins(balance))]),
    show('payments', shownAccount().history({ limit: 3 }), paymentsView),
    show('proposals', coin().read('Proposals'), (proposals) => proposals.map(proposalView)),
    show('auctions', readAuctions(), (auctions) => auctions.map(auctionView)),
    show('assets', catalog().read('Find', { field: 'owner', value: byId('owner').value, limit: 50 }), assetsView),
    show('history', asset(historyOf).history(), ({ entries }) => entries.map(historyView)),
  ]);
}

/** Runs one action at a time, and then reads the market again. */
async function act(action) {
  const focused = document.activeElement;
  byId('controls').disabled = true;
  byId('problem').textContent = '';
  try {
    await action?.();
    await refresh();
  } catch (error) {
    byId('problem').textContent = error.message;
  }
  byId('activity').replaceChildren(...activity.map(activityView));
  byId('activity').scrollTop = 0;
  byId('controls').disabled = false;
  focused.focus({ preventScroll: true });
}

function onSubmit(form, action) {
  form.onsubmit = (event) => {
    event.preventDefault();
    const fields = Object.fromEntries(new FormData(form));
    act(() => action(fields));
  };
}

async function changePerson() {
  me = await signIn(byId('person').value);
  byId('identity').replaceChildren(
    `Roles: ${me.roles.join(', ') || 'none'}.`,
    element('br'),
    `Your key ${me.signer.id.slice(0, 8)} is in this browser, and no script can export it.`,
  );
  byId('pay').elements.to.replaceChildren(...optionsOf(others()));
  const own = traders.find(({ name }) => name === me.name) ?? traders.find(({ domain }) => domain === me.domain);
  byId('owner').value = byId('holder').value = own.name;
}

byId('person').append(...optionsOf(people));
byId('owner').append(...optionsOf(traders));
byId('holder').append(...optionsOf(traders));
byId('person').onchange = () => act(changePerson);
byId('owner').onchange = byId('holder').onchange = () => act();
byId('refresh').onclick = () => act();
byId('lie').onchange = () => act(() => fetchText(`/lie/${byId('lie').value}`, { method: 'PUT' }));
byId('lie').value = await fetchText('/lie');
await act(changePerson);
