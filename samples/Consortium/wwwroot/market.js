// The market. All that it shows of the grains comes from signed reads with verified receipts.
import { Commitment } from 'orleanspbft';
import { activity, beginAction, isUnresolved, read, report, send, write } from './calls.js';
import { article, bold, byId, element, fetchText, note, row } from './dom.js';
import { cluster, people, signIn } from './users.js';

const secondsToReveal = 600;
const entriesInPage = 20;

let me;
let lie;
let historyOf = 'rug';
const newOwners = new Map(); // the choices of "Give to", by asset

const coin = () => me.client.grain('Token', 'coin');
const account = (name = me.name) => me.client.grain('Account', name);
const catalog = () => me.client.grain('Catalog', 'all');
const asset = (id) => me.client.grain('Asset', id);
const auction = (id) => me.client.grain('Auction', id);

const call = async (title, grain, method, args) =>
  write(me.name, `${me.name} ${title}`, await grain.sign(method, args));

const coins = (amount) => `${BigInt(amount).toLocaleString('en')} ${BigInt(amount) === 1n ? 'coin' : 'coins'}`;
const clock = (time) => new Date(time).toLocaleTimeString();
const button = (text, action) => element('button', { type: 'button', onclick: () => act(action) }, text);
const optionsOf = (persons) => persons.map(({ name }) => new Option(name));
const traders = people.filter(({ name }) => !name.startsWith('auditor@'));
const others = () => traders.filter(({ name }) => name !== me.name);

// Money

onSubmit(byId('pay'), ({ holder, to, amount }) =>
  call(`pays ${coins(amount)} to ${to}`, account(holder), 'Pay', { to, amount }),
);
onSubmit(byId('mint'), ({ amount }) => call(`proposes ${coins(amount)}`, coin(), 'ProposeMint', { amount }));

/** The replicas wrote these events, so they say what was paid, however the payer spelt the call. */
function paymentView({ number, events }, key) {
  const moved = events.find(({ name }) => name === 'Moved')?.data;
  if (!moved) return '';
  const text = `${coins(moved.amount)} from ${moved.from ?? 'the mint'} to ${moved.to ?? 'nobody'}`;
  const prove = async () => {
    const { receipt } = await account(key).history({ number, parts: 'Events' }); // without the balance
    const detail = 'The receipt shows this payment, but no balance.';
    report({ verdict: 'Done', title: `${me.name} proves ${text}`, detail, receipt: receipt.text });
  };
  return element('article', { className: 'row' }, element('p', { className: 'grow' }, text), button('Prove', prove));
}

function proposalView({ proposer, number, amount }) {
  const approve = () => call(`approves ${coins(amount)} for ${proposer}`, coin(), 'ApproveMint', { proposer, number });
  const text = element('p', { className: 'grow' }, `${proposer} proposes ${coins(amount)}`);
  return element('article', { className: 'row' }, text, button('Approve', approve));
}

// Assets

onSubmit(byId('register'), ({ asset: id, colour, size, owner, value }) => {
  const facts = { colour, size: Number(size), owner, value };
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
  for (const option of to.options) if (option.value === newOwners.get(id)) option.selected = true;
  to.onchange = () => newOwners.set(id, to.value);
  const give = () => call(`gives the ${id} to ${to.value}`, asset(id), 'Give', { to: to.value });
  const sell = () => call(`offers the ${id}`, auction(watch(crypto.randomUUID())), 'Open', { asset: `Asset/${id}` });
  const choose = () => (historyOf = id);
  const forOwner = facts.owner === me.name ? [button('Sell', sell), button('Give to', give), to] : [];
  return article(
    swatch,
    bold(id),
    note(`${facts.colour}, ${facts.size} cm, valued at ${coins(facts.value)}`),
    row(button('History', choose), ...forOwner),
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
  return call('makes a sealed bid', auction(watch(id)), 'Bid', { seal });
}

/** Both calls disclose the price. So the page offers this only once a receipt has proven that the bidding is closed. */
async function reveal(id, seal) {
  const opening = localStorage.getItem(seal);
  if (!opening) throw new Error('Reveal this bid in the browser that made it.');
  const { price, salt } = JSON.parse(opening);
  const spender = `Auction/${id}`;
  const { value: current } = await account().read('Allowance', { spender });
  const allowance = { spender, current, amount: price };
  const { verdict } = await call(`lets the auction collect ${coins(price)}`, account(), 'Approve', allowance);
  if (verdict === 'Done') await call(`reveals a bid of ${coins(price)}`, auction(id), 'Reveal', { price, salt });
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
  onSubmit(form, ({ price }) => bid(id, price));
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

/**
 * Fills a part of the page with a proven value, and never with any other. What the part has shown for another person or
 * subject disappears at once, because the read may be slow, or fail.
 * @param load Gets how many more pages the user has asked for.
 */
async function show(id, subject, load, view) {
  const part = byId(id);
  if (part.dataset.of !== `${me.name} ${subject}`) {
    Object.assign(part.dataset, { of: `${me.name} ${subject}`, morePages: 0 });
    part.replaceChildren(element('span', { className: 'note' }, 'Reading…'));
  }
  const value = await read(`${me.name} reads the ${id}`, load(Number(part.dataset.morePages)));
  const unproven = element('span', { className: 'unproven' }, 'Not shown, because no receipt proves it.');
  part.replaceChildren(...(value === undefined ? [unproven] : view(value)));
}

/** Shows the newest entries of a grain's history, and offers the older ones. Each page has its own receipt. */
function showHistory(id, type, key, limit, entryView) {
  const grain = me.client.grain(type, key);
  const load = async (morePages) => {
    const pages = [(await grain.history({ limit })).value];
    while (pages.length <= morePages && pages.at(-1).next !== undefined)
      pages.push((await grain.history({ limit: entriesInPage, after: pages.at(-1).next })).value);
    return { value: pages };
  };
  return show(id, key, load, (pages) => [
    ...pages.flatMap(({ entries }) => entries).map((entry) => entryView(entry, key)),
    pages.at(-1).next === undefined ? '' : article(button('Show older', () => byId(id).dataset.morePages++)),
  ]);
}

function refresh() {
  const [holder, owner] = [byId('holder').value, byId('owner').value];
  byId('history-title').textContent = `History of the ${historyOf}`;
  return Promise.all([
    show('balance', holder, () => account(holder).read('Balance'), (balance) => [bold(coins(balance))]),
    showHistory('payments', 'Account', holder, 3, paymentView),
    show('proposals', '', () => coin().read('Proposals'), (proposals) => proposals.map(proposalView)),
    show('auctions', '', readAuctions, (auctions) => auctions.map(auctionView)),
    show('assets', owner, () => catalog().read('Find', { field: 'owner', value: owner, limit: 50 }), assetsView),
    showHistory('history', 'Asset', historyOf, entriesInPage, historyView),
  ]);
}

/** Runs one action at a time, and then reads the market again. */
async function act(action) {
  const focused = document.activeElement;
  byId('controls').disabled = true;
  byId('problem').textContent = '';
  beginAction();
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

/**
 * Makes a form send its call once, until a field or the server's lie changes, or the user asks for a new call.
 * @param action Gets the fields, and returns the call's entry of the activity.
 */
function onSubmit(form, action) {
  let last;
  const renew = () => {
    last = undefined;
    reminder.remove();
  };
  const reminder = note('This call runs only once, however often you click. ', button('New call', renew));
  reminder.classList.add('reminder');
  form.addEventListener('lie', () => last && !isUnresolved(last.entry) && renew()); // an open call must be settled first
  form.onsubmit = (event) => {
    event.preventDefault();
    const data = new FormData(form); // before `act` disables the fields
    act(async () => {
      const fields = Object.fromEntries(data);
      for (const { name } of form.querySelectorAll('[type=number]')) fields[name] = toDigits(fields[name]);
      const intention = JSON.stringify([me.name, fields]);
      if (last?.intention !== intention) last = { intention, entry: await action(fields) };
      else if (isUnresolved(last.entry)) await send(last.entry);
      else byId('problem').textContent = 'Nothing was sent, because that call is done. To repeat it, click "New call".';
      if (last.entry.verdict === 'Refused') renew();
      else form.append(reminder);
    });
  };
}

/** A field for whole numbers also accepts 007, 10.0 and 1e3. The grains parse and hash only the plain digits. */
function toDigits(text) {
  if (/^\d+$/.test(text)) return String(BigInt(text));
  if (!Number.isSafeInteger(Number(text))) throw new Error(`Write ${text} as a whole number, with digits only.`);
  return String(Number(text));
}

/** A selector names what is in force. So it shows a choice only once that has taken effect. */
function onChoice(select, current, change) {
  select.onchange = () => {
    const chosen = select.value;
    select.value = current() ?? chosen;
    act(async () => {
      await change(chosen);
      select.value = chosen;
    });
  };
}

async function changeLie(chosen) {
  await fetchText(`/lie/${chosen}`, { method: 'PUT' });
  lie = chosen;
  for (const form of document.forms) form.dispatchEvent(new Event('lie'));
}

async function changePerson(chosen = byId('person').value) {
  me = await signIn(chosen);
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
onChoice(byId('person'), () => me?.name, changePerson);
onChoice(byId('lie'), () => lie, changeLie);
byId('owner').onchange = byId('holder').onchange = () => act();
byId('refresh').onclick = () => act(me ? undefined : changePerson);
byId('controls').oninput = () => document.querySelectorAll('.reminder').forEach((reminder) => reminder.remove());
// The first half of a double click may have moved another asset's button under the pointer.
byId('controls').addEventListener('click', (event) => {
  if (event.detail < 2 || !event.target.matches('button')) return;
  event.preventDefault();
  event.stopPropagation();
}, { capture: true });
byId('lie').value = lie = await fetchText('/lie');
await act(changePerson);
