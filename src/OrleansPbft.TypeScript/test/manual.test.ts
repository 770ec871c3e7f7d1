// Type-checks each TypeScript example of the manual as a module of its own. The folder manual/ has their context.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { packageRoot } from './support.js';

const root = fileURLToPath(packageRoot);
const manual = join(root, '../../docs');
/** Inside the package, where an import of 'orleanspbft' finds the built declarations. */
const folder = join(root, 'test/dist/manual');

test("the manual's examples compile against the package", () => {
  const pages = readdirSync(manual, { recursive: true, encoding: 'utf8' })
    .filter((page) => page.endsWith('.md') && basename(page) !== 'typescript-api.md') // that page has only signatures
    .map((page) => join(manual, page));
  rmSync(folder, { recursive: true, force: true });
  cpSync(join(root, 'test/manual'), folder, { recursive: true });

  const examples = [...pages, join(root, 'README.md')].flatMap(extractExamples);
  const compilerOptions = {
    strict: true,
    module: 'nodenext',
    moduleDetection: 'force',
    types: ['node'],
    skipDefaultLibCheck: true,
    noEmit: true,
  };
  const files = [...examples, 'context.d.ts'];
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files }));
  const compiler = join(root, 'node_modules/typescript/bin/tsc');
  const { status, stdout, stderr } = spawnSync(process.execPath, [compiler, '--project', folder], { encoding: 'utf8' });

  assert.notEqual(examples.length, 0);
  assert.equal(stdout + stderr, '');
  assert.equal(status, 0);
});

/** Writes each example to a file in which it has the same line numbers as in its page, and returns those files. */
function extractExamples(page: string, pageNumber: number): string[] {
  const markdown = readFileSync(page, 'utf8');
  return [...markdown.matchAll(/^ *```(?:ts|typescript)\r?$(.*?)^ *```/gms)].map(({ 1: code = '', index }) => {
    const linesBefore = markdown.slice(0, index).replace(/[^\n]/g, '');
    const file = join(folder, `${pageNumber}-${basename(page)}-${linesBefore.length}.ts`);
    writeFileSync(file, linesBefore + code);
    return file;
  });
}
