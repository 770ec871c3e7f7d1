// The organisations: each domain with its role authority, the roles that it may give, and the names that it has given.

import { grainPath, read } from './api.js';
import { byId, el, tableOf } from './dom.js';
import { shortDigest, time } from './format.js';
import { Pages } from './pages.js';
import { showBadges, showText } from './values.js';

export class OrganisationsView {
  #pages = new Pages(byId('organisation-list'), 'More names');

  open() {
    this.#pages.open(
      readPage,
      (pages) => showAll(pages[0].domains, pages.flatMap((page) => page.clients), pages.at(-1).next === null));
  }

  refresh() {
    return this.#pages.refresh();
  }
}

/** The list of clients ends with an empty page, so this reads one page ahead. */
async function readPage(after) {
  const [domains, clients] = await Promise.all([after === undefined ? read('/v1/grains/domains') : [], read(grainPath(['clients'], { after }))]);
  const last = clients.at(-1)?.id;
  return { domains, clients, next: last && (await read(grainPath(['clients'], { after: last }))).length > 0 ? last : null };
}

function showAll(domains, clients, isComplete) {
  if (domains.length + clients.length === 0) return el('p', { class: 'panel note' }, 'This cluster has no role authority, so no key has a name. Pbft:RoleAuthority sets one.');
  const ownerOf = (client) => domains.find(({ name }) => name === client.domain) ?? domains.find(({ name }) => !name);
  const names = Map.groupBy(clients.toSorted((first, second) => first.name.localeCompare(second.name)), ownerOf);
  return el('div', { class: 'cards' },
    ...domains.map((domain) => showDomain(domain, names.get(domain) ?? [], isComplete)),
    names.has(undefined) ? el('section', { class: 'panel' }, el('h2', {}, 'Without an authority'), showNames(names.get(undefined))) : null);
}

function showDomain({ name, member, keys, roles }, clients, isComplete) {
  const facts = [
    ['authority', el('span', { class: 'badges' }, ...keys.map(showId))],
    ['may give', roles?.length > 0 ? showBadges(roles) : roles ? 'names, but no role' : 'any name and any role'],
  ];
  return el('section', { class: 'panel', 'aria-label': name ?? 'All domains' },
    el('div', { class: 'panel-head' }, el('h2', {}, name ? `@${name}` : 'All domains'), member ? el('p', { class: 'faint' }, `of the member ${member}`) : null),
    el('dl', { class: 'members' }, ...facts.flatMap(([term, fact]) => [el('dt', {}, term), el('dd', {}, fact)])),
    clients.length > 0 ? showNames(clients) : el('p', { class: 'note' }, isComplete ? 'It has named no key.' : 'None of the names so far is of this domain.'),
    showChanges(name ?? '*'));
}

function showNames(clients) {
  return tableOf(['name', 'key', 'roles'], clients.map((client) => [showText(client.name), showId(client.id), showRights(client)]));
}

function showRights({ roles, users }) {
  if (roles.length === 0 && !users) return el('span', { class: 'faint' }, 'none');
  return el('div', {}, showBadges(roles), users ? el('p', { class: 'faint' }, `calls for users @${users.domain} `, showBadges(users.roles)) : null);
}

function showChanges(domain) {
  const details = el('details', {}, el('summary', {}, 'Changes of names and roles'));
  const changes = new Pages(details, 'Older changes');
  details.addEventListener('toggle', () => details.open && changes.open(
    (after) => read(grainPath(['~names', 'history'], { key: domain, after })),
    (pages) => tableOf(['time', 'name', 'key', 'roles'], pages.flatMap((page) => page.entries).map(cellsOfChange))));
  return details;
}

function cellsOfChange({ time: at, changes = [] }) {
  const { name = '', client, roles, users } = Object.fromEntries(changes.map((change) => [change.name, change.value]));
  return [time(at), showText(name), showId(client), roles ? showRights({ roles, users }) : 'removed'];
}

function showId(id) {
  return el('span', { class: 'mono id', title: id }, shortDigest(id));
}
