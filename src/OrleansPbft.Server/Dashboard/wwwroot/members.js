// The panel for the cluster's members, the open proposals, and the most recent epochs. It also names this
// silo's member in the page's header.

import { ApiError, read } from './api.js';
import { byId, el, replace, setText, show } from './dom.js';
import { list, plural, time } from './format.js';

const refreshMs = 2000;
const keyDigits = 8;

export class MembersPanel {
  #isStarted = false;
  #shown = null; // the last document, as text

  /** onMembers(members) is called whenever the members may have changed. */
  constructor(onMembers) {
    this.onMembers = onMembers;
  }

  /** Shows the panel if the cluster has members. A cluster whose replicas all run in one process has none. */
  update({ service, n }) {
    const isLocal = !service.split(',').includes('Configuration');
    if (isLocal) nameSilo('Local cluster', plural(n, 'replica'));
    if (this.#isStarted || isLocal) return;
    this.#isStarted = true;
    show(byId('members'), true);
    setInterval(() => this.#refresh(), refreshMs);
    this.#refresh();
  }

  async #refresh() {
    try {
      this.#show(await read('/v1/members'));
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      this.#shown = null;
      setText(byId('member-note'), error.message);
    }
  }

  #show(cluster) {
    const text = JSON.stringify(cluster);
    if (text === this.#shown) return; // redrawing would lose what the user has selected
    this.#shown = text;
    this.onMembers(cluster.members);
    const own = cluster.members.find((member) => member.name === cluster.self);
    nameSilo(cluster.self, own ? `replica ${own.replica}` : 'no member');
    setText(byId('member-facts'), `Epoch ${cluster.epoch}. ${cluster.quorum} of ${cluster.members.length} administrators must approve a change.`);
    setText(byId('member-note'), cluster.inactive ?? '');
    replace(byId('member-rows'), ...cluster.members.map((member) => row(member, cluster.self)));
    replace(byId('proposal-list'), ...cluster.proposals.map((proposal) =>
      entry(proposal.id, `approved by ${list(proposal.approvals)}; it needs ${proposal.needs}`, proposal.changes)));
    replace(byId('epoch-list'), ...cluster.history.map((epoch) =>
      entry(`Epoch ${epoch.epoch}`, `from n${epoch.sequence}, ${time(epoch.time)}, signed by ${list(epoch.signers)}`, epoch.changes)));
    show(byId('proposal-none'), cluster.proposals.length === 0);
    show(byId('epoch-none'), cluster.history.length === 0);
  }
}

function nameSilo(name, role) {
  setText(byId('silo-name'), name);
  setText(byId('silo-role'), role);
}

function row(member, self) {
  return el('tr', {},
    el('th', { scope: 'row' }, `${member.replica} ${member.name}`, member.name === self ? el('span', { class: 'faint' }, ' (this silo)') : null),
    el('td', { class: 'mono' }, member.address),
    ...[member.adminKey, member.identityKey, member.votingKey].map((key) => el('td', { class: 'mono', title: key }, key.slice(0, keyDigits))));
}

function entry(title, facts, changes) {
  return el('li', {}, el('strong', {}, title), ' ', el('span', { class: 'faint' }, facts), el('pre', { class: 'mono' }, changes.join('\n')));
}
