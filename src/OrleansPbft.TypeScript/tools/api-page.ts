// Writes docs/reference/typescript-api.md from the package's doc comments. With --check, it only compares the page.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Application, type ProjectReflection, type Reflection, ReflectionKind } from 'typedoc';

const pagePath = new URL('../../../../docs/reference/typescript-api.md', import.meta.url);
const introduction = `<!-- Generated from doc comments. Run 'npm run docs' in src/OrleansPbft.TypeScript. -->

These are the exports of the npm package \`orleanspbft\`. [Sign calls in TypeScript](../guides/signed-calls.md#sign-calls-in-typescript) shows how to use them. A type also has the members of what it extends or implements. In the signatures, \`Bytes\` is \`Uint8Array<ArrayBuffer>\`.`;

// The levels of TypeDoc's headings.
const exportLevel = 3;
const memberLevel = 5;

/** Headings that only group members. */
const groupHeading = /^#{4,} (Constructors|Properties|Accessors|Methods|Get Signature|Type Declaration)\n\n/gm;
/** Sections that repeat the signature or the class hierarchy. */
const repetition = /^#{4,} (Overrides|Inherited from|Implementation of|Extended by)\n\n(.+\n)+\n/gm;
/** A table of type parameters that has no descriptions. */
const bareTypeParameters = /^#{4,} Type Parameters\n\n\| Type Parameter \|\n(.+\n)+\n/gm;
/** A return type without a description, which the signature shows. */
const bareReturns = /^\*\*Returns:\*\* .+\n\n(?=#|\*\*)/gm;
/** The rows of a table of parameters, whose types the signature shows. */
const parameters = /^\*\*Parameters:\*\*\n\n.+\n.+\n((?:\|.+\n)+)\n/gm;
/** A base class or an interface, which TypeDoc writes as a list. */
const baseType = /(?<=^\*\*(?:Extends|Implements):\*\*)\n\n- /gm;
/** An error's `name`, which is that of its class. */
const errorName = /^\| `name` \| (?:`"\w+Error"` \|.*|`string` \| - \|)\n/gm;
const emptyTable = /^\| Property \|.+\n.+\n\n/gm;
/** The signature of a property that its type's signature has already shown. */
const propertySignature = /(?<=^\*\*\w+:\*\*)\n\n```ts\nreadonly .+\n```\n\n/gm;
const bareProperty = /\*\*\w+:\*\* (?=\*\*)/g;
/** The line below a table's header, which the other pages write without spaces. */
const tableRule = /^(?:\| -+ )+\|$/gm;
const htmlAnchor = /<a id="([^"]+)"><\/a> ?/g;

const page = toManualPage(await runTypeDoc());
if (!process.argv.includes('--check')) writeFileSync(pagePath, page);
else if (readFileSync(pagePath, 'utf8') !== page) fail("The page typescript-api.md is stale. Run 'npm run docs'.");

async function runTypeDoc(): Promise<string> {
  const typeDoc = await Application.bootstrapWithPlugins(); // reads typedoc.json
  const project = (await typeDoc.convert()) ?? fail('The package does not compile.');
  typeDoc.validate(project);
  removeRepetitions(project);
  await typeDoc.generateOutputs(project);
  if (typeDoc.logger.hasErrors() || typeDoc.logger.hasWarnings()) fail('Repair the doc comments that are named above.');
  return readFileSync(join(typeDoc.options.getValue('out'), 'README.md'), 'utf8');
}

/** Leaves each member only in the type that declares it, and each description only at its property. */
function removeRepetitions(project: ProjectReflection): void {
  for (const type of project.children ?? []) {
    for (const group of type.groups ?? []) group.children = group.children.filter((member) => !isRepeated(member));
    for (const member of type.children?.filter(isRepeated) ?? []) project.removeReflection(member);

    const constructors = type
      .getChildrenByKind(ReflectionKind.Constructor)
      .flatMap(({ signatures = [] }) => signatures);
    for (const parameter of constructors.flatMap(({ parameters: all = [] }) => all)) {
      if (type.getChildByName([parameter.name])?.comment) delete parameter.comment;
    }
  }
}

function isRepeated(member: Reflection): boolean {
  return member.isDeclaration() && (member.inheritedFrom ?? member.implementationOf) !== undefined;
}

/**
 * TypeDoc repeats headings such as "Returns", and links to HTML anchors. A page of the manual has unique headings, and
 * links only to headings. So only exports and their methods keep a heading, and each link leads to one of those.
 */
function toManualPage(markdown: string): string {
  const headingOfAnchor = new Map<string, string>();
  const titles = new Set<string>();
  const paragraphs: string[] = [];
  let exportName = '';
  let title = '';
  let anchorOfNextHeading: string | undefined;

  const shortened = markdown.replace(groupHeading, '').replace(repetition, '').replace(bareTypeParameters, '');
  for (const paragraph of shortened.split('\n\n')) {
    const anchors = [...paragraph.matchAll(htmlAnchor)].map(([, id = '']) => id);
    const text = paragraph.replace(htmlAnchor, '').trim();
    if (text === '' || text === '***') {
      anchorOfNextHeading = anchors[0];
      continue;
    }

    const [, hashes = '', name = ''] = /^(#+) (?:`abstract` )?(.+)$/.exec(text) ?? [];
    if (hashes.length === exportLevel) {
      exportName = name;
      title = titles.has(name) ? `${name} (type)` : name; // a value and a type can share a name
      titles.add(title);
      paragraphs.push(`### ${title}`);
    } else if (hashes.length === memberLevel && anchorOfNextHeading) {
      title = name === 'Constructor' ? `new ${exportName}()` : `${exportName}.${name}`;
      paragraphs.push(`#### ${title}`);
    } else if (hashes.length > exportLevel) {
      paragraphs.push(`**${name}:**`);
    } else {
      paragraphs.push(hashes.length === 1 ? `${text}\n\n${introduction}` : text);
    }
    for (const anchor of [anchorOfNextHeading, ...anchors]) if (anchor) headingOfAnchor.set(anchor, title);
    anchorOfNextHeading = undefined;
  }

  return `${paragraphs.join('\n\n')}\n`
    .replace(/(?<=^\*\*(?:Returns|Throws):\*\*)\n\n/gm, ' ')
    .replace(/ +$/gm, '')
    .replace(bareReturns, '')
    .replace(baseType, ' ')
    .replace(errorName, '')
    .replace(emptyTable, '')
    .replace(propertySignature, ' ')
    .replace(bareProperty, '')
    .replace(parameters, (_, rows: string) => describeParameters(rows))
    .replace(tableRule, (rule) => rule.replace(/ -+ /g, '---'))
    .replace(/\]\(#([^)]+)\)/g, (_, anchor: string) => {
      const heading = headingOfAnchor.get(anchor) ?? fail(`The link to #${anchor} has no heading.`);
      return `](#${toAnchor(heading)})`;
    });
}

/** Lists those parameters of a table that have a description. */
function describeParameters(rows: string): string {
  const items = rows.split('\n').flatMap((row) => {
    const [, name = '', , description = ''] = row.split(/(?<!\\)\|/).map((cell) => cell.trim());
    return description === '' || description === '-' ? [] : [`- ${name}: ${description}\n`];
  });
  return items.length === 0 ? '' : `${items.join('')}\n`;
}

/** Returns the anchor that GitHub and DocFX make from a heading. */
function toAnchor(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-');
}

function fail(message: string): never {
  console.error(message);
  process.exit(1);
}
