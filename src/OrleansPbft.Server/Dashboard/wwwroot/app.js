// The dashboard's entry point. It passes the data from the silo's event stream to the panels. A trace is the recorded
// message exchange of one batch, view change or checkpoint.

import { hasToken, ignoreSilence, read, readIfAny } from './api.js';
import { LiveView } from './charts.js';
import { ClusterView } from './cluster.js';
import { ask } from './dialog.js';
import { byId, setAttribute, setText, show } from './dom.js';
import { EventLog } from './events.js';
import { Explorer } from './explorer.js';
import { HealthView } from './health.js';
import { guardInputs } from './inputs.js';
import { LedgerPanel } from './ledger.js';
import { follow } from './live.js';
import { MembersPanel } from './members.js';
import { ProtocolPanel } from './protocol.js';
import { ReplicaNames } from './replicas.js';
import { currentRoute, signInCode } from './routes.js';
import { StoreForm } from './store.js';
import { TraceStrip } from './traces.js';

const healthMs = 5000;

/**
 * The stream announces only the traces of requests. These events show that the trace of a view change or checkpoint has
 * begun or changed, so the list of traces must be reloaded.
 */
const notStreamed = new Set(['Suspected', 'ViewEntered', 'CheckpointStable']);

const cluster = new ClusterView();
const live = new LiveView();
const replicas = new ReplicaNames();
const protocol = new ProtocolPanel((layout) => replicas.place(layout));
const ledger = new LedgerPanel();
const traces = new TraceStrip((trace) => {
  protocol.show(trace);
  explorer?.calls.showTrace(trace);
});
const members = new MembersPanel((all) => replicas.name(all));
const events = new EventLog();
const health = new HealthView();
const store = new StoreForm({
  begin: () => traces.follow(true),
  written: (sequence) => traces.pick(`n${sequence}`),
  used: (key) => ledger.showHistory(key),
});
let explorer = null; // null if the cluster has no grains
let typesOfBoot = null; // the boot id for which the grain types were requested
let boot = null; // the silo's boot id in the last status

/** Loads everything that the stream does not send. If that fails, the next connection tries again. */
async function begin() {
  await ignoreSilence(async () => {
    await Promise.all([health.refresh(), traces.refresh(), readIfAny('/v1/events?limit=100').then((list) => events.merge(list?.items ?? []))]);
    setAttribute(document.body, 'data-ready', true);
  });
}

function showStatus(status) {
  if (status.bootId !== boot) {
    // The silo was restarted or the cluster's configuration has changed, so the earlier traces and events are out of
    // date.
    if (boot !== null) {
      events.clear();
      traces.forget();
      begin();
    }

    boot = status.bootId;
  }

  setText(byId('cluster-id'), status.clusterId.slice(0, 8));
  setAttribute(byId('cluster-id'), 'title', status.clusterId);
  cluster.update(status);
  protocol.update(status);
  replicas.update(status);
  health.update(status);
  ledger.update(status);
  store.update(status.service);
  members.update(status);
  if (status.service.split(',').includes('Grains')) ignoreSilence(() => showGrains(status));
}

async function showGrains(status) {
  if (explorer === null) {
    explorer = new Explorer();
    explorer.calls.showTrace(traces.shown);
  }

  explorer.update(status);
  if (typesOfBoot === boot) return;
  typesOfBoot = boot;
  try {
    explorer.offer(await read('/v1/grains'));
  } catch (error) {
    typesOfBoot = null; // the next status retries
    throw error;
  }

  show(byId('tabs'), true);
  show(byId('grains-hint'), byId('kv-form').hidden);
  showRoute();
}

function showRoute() {
  const route = currentRoute();
  if (byId('tabs').hidden) return;
  for (const tab of byId('tabs').children) {
    setAttribute(tab, 'aria-current', tab.dataset.view === route.view ? 'page' : null);
    show(byId(`${tab.dataset.view}-view`), tab.dataset.view === route.view);
  }

  explorer.open(route);
}

function showState(state) {
  const words = {
    live: ['live', ''],
    polling: ['every 2 s', 'This silo already has the most event streams that Pbft:Http:MaxEventStreams allows. The page asks it every 2 s instead.'],
    off: ['every 2 s', 'This silo records nothing (Pbft:Telemetry:Recorder is false), so there are no diagrams and no rates.'],
    lost: ['reconnecting', 'The silo does not answer. Reconnecting. You see its last known state.'],
    locked: ['no access', 'You are not signed in. Reload the page to enter a link or a token.'],
    forbidden: ['no access', 'This silo shows its dashboard only on its own machine. To see it from elsewhere, set Pbft:Http:Token there.'],
  }[state];
  setAttribute(document.body, 'data-connection', state);
  setText(byId('connection'), words[0]);
  setText(byId('banner'), words[1]);
  show(byId('banner'), words[1] !== '');
  show(byId('api-links'), !hasToken()); // a hyperlink cannot send the token
}

function setUpHeader() {
  const root = document.documentElement;
  const theme = byId('theme');
  theme.value = root.dataset.theme ?? '';
  theme.addEventListener('change', () => {
    if (theme.value === '') delete root.dataset.theme;
    else root.dataset.theme = theme.value;
    localStorage.setItem('pbft.theme', theme.value);
  });
  const large = byId('large');
  setAttribute(large, 'aria-pressed', 'large' in root.dataset);
  large.addEventListener('click', () => {
    const isLarge = root.toggleAttribute('data-large');
    setAttribute(large, 'aria-pressed', isLarge);
    localStorage.setItem('pbft.large', isLarge);
  });
}

setUpHeader();
guardInputs();
const code = signInCode();
if (code !== undefined) history.replaceState(null, '', location.pathname);
addEventListener('hashchange', () => {
  if (signInCode() !== undefined) location.reload(); // a new link was pasted into this tab
  showRoute();
  const { trace } = currentRoute();
  if (trace === undefined) return;
  traces.pick(trace);
  byId('protocol').focus();
});
follow({
  state: showState,
  begin,
  status: showStatus,
  live: (document) => live.update(document),
  protocol: (event) => {
    events.add(event);
    if (notStreamed.has(event.kind)) traces.refreshSoon();
  },
  trace: (item) => traces.add(item),
  askForToken: (reason, hasEnded) => {
    show(byId('token-ended'), hasEnded);
    return ask(byId('token-dialog'), reason);
  },
}, code);
setInterval(() => ignoreSilence(() => health.refresh()), healthMs);
