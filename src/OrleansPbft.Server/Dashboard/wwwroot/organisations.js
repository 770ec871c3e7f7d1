// The organisations: each domain with its role authority, the roles that it may give, and the names that it has given.

import { grainPath, read } from './api.js';
import { byId, el, tableOf } from './dom.js';
import { shortDigest } from './format.js';
import { Pages } from './pages.js';
import { showBadges, showText } from './values.js';

export class OrganisationsView {
  #pages = new Pages(byId('organisation-list'), 'More names');

  open() {
    this.#pages.open(
      async (after) => ({ domains: after === undefined ? await read('/v1/grains/domains') : [], ...await readPage('clients', { after }, ({ id }) => id) }),
      (pages) => showAll(pages[0].domains, pages.flatMap((page) => page.items), pages.at(-1).next === null));
  }

  refresh() {
    return this.#pages.refresh();
  }
}

/** These lists end with an empty page, so this reads one page ahead. */
async function readPage(name, query, cursorOf) {
  const items = await read(grainPath([name], query));
  const after = items.length > 0 ? cursorOf(items.at(-1)) : null;
  return { items, next: after !== null && (await read(grainPath([name], { ...query, after }))).length > 0 ? after : null };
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
    name ? showChanges(name) : null);
}

function showNames(clients) {
  return tableOf(['name', 'key', 'roles'], clients.map((client) => [showText(client.name), showId(client.id), showRights(client)]));
}

function showRights({ roles, users }) {
  return el('div', {}, showBadges(roles), users ? el('p', { class: 'faint' }, `calls for users @${users.domain} `, showBadges(users.roles)) : null);
}

function showChanges(domain) {
  const details = el('details', {}, el('summary', {}, 'Changes of names and roles'));
  const changes = new Pages(details, 'Later changes');
  details.addEventListener('toggle', () => details.open && changes.open(
    (after) => readPage('role-changes', { domain, after }, ({ number }) => number),
    (pages) => tableOf(['time', 'name', 'key', 'roles'], pages.flatMap((page) => page.items).map(({ time, client, isRemoval }) =>
      [new Date(time).toLocaleString(), showText(client.name), showId(client.id), isRemoval ? 'removed' : showRights(client)]))));
  return details;
}

function showId(id) {
  return el('span', { class: 'mono id', title: id }, shortDigest(id));
}
