// The views of a cluster with replicated grains: the grains themselves, and the organisations.

import { ignoreSilence } from './api.js';
import { CallsView } from './calls.js';
import { byId, el, replace, setText, show } from './dom.js';
import { Finder } from './finder.js';
import { HistoryPanel } from './history.js';
import { MethodsPanel } from './methods.js';
import { OrganisationsView } from './organisations.js';
import { ProfileTable } from './profile.js';
import { linkToGrain } from './routes.js';
import { StatePanel } from './state.js';

const refreshMs = 2000;

export class Explorer {
  calls = new CallsView();
  #profile = new ProfileTable();
  #organisations = new OrganisationsView();
  #state = new StatePanel();
  #methods = new MethodsPanel(() => this.#refresh());
  #history = new HistoryPanel(() => ({ user: this.#methods.user, ...this.#cluster }));
  #finder = new Finder();
  #types = [];
  #cluster = {};
  #visible = []; // the parts that are kept up to date

  constructor() {
    this.#poll();
  }

  /** Sets the grain types, which an upgrade of the silo may change. */
  offer(types) {
    this.#types = types;
    this.#finder.offer(types);
  }

  update(status) {
    this.#cluster = { clusterId: status.clusterId, hasLedger: status.service.split(',').includes('TransparencyLog') };
    this.calls.showProblems(status.replicas);
  }

  open(route) {
    this.#visible = [];
    if (route.view === 'grains') this.#openGrain(route);
    if (route.view !== 'organisations') return;
    this.#organisations.open();
    this.#visible = [this.#organisations];
  }

  #openGrain({ type: name, key }) {
    const type = this.#types.find((known) => known.name === name);
    const isChosen = type !== undefined && key !== undefined;
    byId('grains-tab').hash = location.hash; // the tab leads back to this grain
    setText(byId('grain-note'), name && !type ? 'This silo has no such grain type.' : '');
    show(byId('grain'), isChosen);
    show(byId('grain-none'), !isChosen);
    this.#visible = [this.#finder, this.calls, this.#profile];
    if (this.#types.length > 0) this.#finder.open(type ?? this.#types[0], key);
    this.#refresh();
    if (!isChosen) return;
    replace(byId('grain-title'), el('span', { class: 'faint' }, `${type.name} / `), linkToGrain(type.name, key, key));
    for (const panel of [this.#state, this.#history, this.#methods]) panel.open(type, key);
    this.#visible.push(this.#state, this.#history, this.#methods);
    byId('grain-title').scrollIntoView({ block: 'nearest' });
  }

  #refresh() {
    return Promise.all(this.#visible.map((part) => ignoreSilence(() => part.refresh())));
  }

  async #poll() {
    try {
      if (!document.hidden) await this.#refresh();
    } finally {
      setTimeout(() => this.#poll(), refreshMs);
    }
  }
}
