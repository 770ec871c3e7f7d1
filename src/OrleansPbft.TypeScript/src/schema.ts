// Reads the schema of a method (docs/reference/stored-format.md), to find the places of its sealed values.
import { parseEnvelope } from './envelope.js';
import { SealingError, VerificationError } from './errors.js';

interface Line {
  readonly kind: string;
  readonly key: string;
  /** The name in JSON. */
  readonly name: string;
  readonly type: string;
  readonly children: Line[];
}

/**
 * Throws unless each sealed value in the arguments is one. The replicas would refuse a plaintext only after all have
 * stored the call. So whatever might be a misplaced secret, such as a misspelled member, is refused too.
 */
export function refusePlaintext(schema: string, method: string, args: unknown): void {
  const lines = parse(schema);
  const classOf = (key: string) => lines.find((line) => line.kind === 'class' && line.key === key);
  const refuse = (path: string, problem: string) =>
    new SealingError(`${path} ${problem}. Nothing was sent. See 'pbft docs secrets'.`);
  const hasSealed = (type: string, seen = new Set<string>()): boolean =>
    type.split(/[<>,?]/).some((name) => {
      if (seen.has(name)) return false;
      seen.add(name);
      return name === 'sealed' || classOf(name)?.children.some((line) => hasSealed(line.type, seen));
    });

  const parameters = lines.find(({ kind }) => kind === 'call')?.children ?? [];
  if (parameters.some(({ type }) => hasSealed(type)))
    walkMembers(
      args,
      parameters.map(({ name, type }) => [name, type]),
      method,
    );

  function walk(value: unknown, type: string, path: string): void {
    if (value === null || !hasSealed(type)) return;
    const [name = '', ...types] = split(type);
    const [first = '', second = ''] = types;
    if (name === 'sealed') {
      if (!isSealed(value)) throw refuse(path, 'must be sealed, but is a plaintext or damaged');
    } else if (Array.isArray(value) && /^(list|set|stack|map)$/.test(name)) {
      for (const item of value) walk(item, name === 'map' ? `pair<${first},${second}>` : first, `${path}[]`);
    } else if (Array.isArray(value) && /^array\d+$/.test(name) && value.length === 2 && Array.isArray(value[0])) {
      walk(value[1], `list<${first}>`, path);
    } else if (name === 'map') {
      walkMembers(value, hasSealed(first) ? [] : Object.keys(value as object).map((key) => [key, second]), path, '[]');
    } else if (name === 'pair' || name === 'tuple') {
      const names = name === 'pair' ? ['key', 'value'] : types.map((_, i) => (i === 7 ? 'rest' : `item${i + 1}`));
      walkMembers(
        value,
        types.map((element, i) => [names[i] ?? '', element]),
        path,
      );
    } else {
      const derived = classOf(name)?.children.find(
        ({ kind, key }) => kind === 'derived' && key === (value as { $type?: unknown }).$type,
      );
      const members = classOf(derived?.type ?? name)?.children.filter(({ kind }) => kind === 'member') ?? [];
      walkMembers(
        value,
        [...members, ...(derived ? [{ name: '$type', type: 'string' }] : [])].map(({ name, type }) => [name, type]),
        path,
      );
    }
  }

  function walkMembers(value: unknown, members: [string, string][], path: string, step?: string): void {
    const types = new Map(members);
    if (
      typeof value !== 'object' ||
      value === null ||
      Array.isArray(value) ||
      Object.keys(value).some((name) => !types.has(name))
    )
      throw refuse(
        path,
        step ? 'is not a valid dictionary' : `may have only the members ${[...types.keys()].join(', ')}`,
      );
    for (const [name, member] of Object.entries(value))
      walk(member, types.get(name) ?? '', path + (step ?? `.${name}`));
  }
}

function isSealed(value: unknown): boolean {
  try {
    parseEnvelope(value);
    return true;
  } catch (failure) {
    if (failure instanceof VerificationError) return false;
    throw failure;
  }
}

/** Returns the lines below the grain's, each with those below it. */
function parse(schema: string): Line[] {
  const lines: Line[] = [];
  for (const text of schema.split('\n').filter((line) => line.startsWith(' '))) {
    const [kind = '', key = '', ...words] = text.trim().split(' ').map(decodeURIComponent);
    const get = (property: string) => words.find((word) => word.startsWith(`${property}=`))?.slice(property.length + 1);
    const line = { kind, key, name: get('json') ?? get('name') ?? key, type: get('type') ?? '', children: [] };
    (text.startsWith('    ') ? lines.at(-1)?.children : lines)?.push(line);
  }
  return lines;
}

/** Splits a type such as `map<string,list<Bid>>?` into its name and its arguments. */
function split(type: string): string[] {
  const parts = [''];
  let depth = 0;
  for (const sign of type.replace(/>?\??$/, '')) {
    const isSeparator = (sign === '<' && depth === 0) || (sign === ',' && depth === 1);
    depth += Number(sign === '<') - Number(sign === '>');
    parts.push(isSeparator ? '' : `${parts.pop()}${sign}`);
  }
  return parts;
}
