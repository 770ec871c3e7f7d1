// Packs the package, installs it in a fresh project, and uses it there from Node.js and from Chromium.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { EmbeddedJWK, compactVerify } from 'jose';
import { chromium } from 'playwright-core';
import { relayId, returned } from './fake-cluster.js';
import type { withdraw } from './page.js';
import { answerSealer, createSealingCluster, sealedVectors } from './sealing-cluster.js';
import { openAll, type sealInPage } from './sealing.js';
import { packageRoot, readShared, serve } from './support.js';
import type { Vectors, evaluate } from './vectors.js';

const root = fileURLToPath(packageRoot);
const project = mkdtempSync(join(tmpdir(), 'orleanspbft-'));
const vectors = readShared('vectors/signed-calls.json');
const executablePath = process.env.PBFT_CHROMIUM ?? '/usr/bin/chromium';
const usesBrowser = existsSync(executablePath) || process.env.PBFT_REQUIRE?.includes('chromium');

before(() => {
  const npm = process.env.npm_execpath ?? assert.fail("Run the tests with 'npm test'.");
  const run = (...args: string[]) => execFileSync(process.execPath, args, { cwd: project, encoding: 'utf8' });
  const flags = ['--prefix', project, '--offline', '--ignore-scripts', '--loglevel=error'];
  // The declared dependencies are packed too, so that the test needs no registry.
  const { dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { dependencies: object };
  run(npm, 'pack', ...flags, root, ...Object.keys(dependencies).map((name) => join(root, 'node_modules', name)));
  const archives = readdirSync(project);
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  run(npm, 'install', ...flags, '--no-audit', ...archives);

  const sources = ['file-relay.ts', 'page.ts', 'sealing.ts', 'vectors.ts'];
  for (const source of sources) copyFileSync(join(root, 'test', source), join(project, source));
  run(
    join(root, 'node_modules/typescript/bin/tsc'),
    '--strict',
    '--skipDefaultLibCheck',
    '--module',
    'nodenext',
    ...sources,
  );
});

after(() => {
  rmSync(project, { recursive: true });
});

test('the installed package passes the vectors in Node.js', async () => {
  const installed = (await import(pathToFileURL(join(project, 'vectors.js')).href)) as { evaluate: typeof evaluate };
  const { actual, expected } = await installed.evaluate(JSON.parse(vectors) as Vectors);
  assert.deepEqual(actual, expected);
});

const skip = !usesBrowser && 'Install Chromium, or set PBFT_CHROMIUM.';

test(
  'in Chromium it passes the vectors, seals, transfers a file, and signs with a key that outlasts the page',
  { skip },
  async (context) => {
    const fake = createSealingCluster();
    const importMap = /<script type="importmap">.*?<\/script>/s.exec(readFileSync(join(root, 'README.md'), 'utf8'));
    const address = await serve(context, async (request, response) => {
      if (request.method === 'POST') {
        const token = await text(request);
        await compactVerify(token, EmbeddedJWK);
        return response.end(fake.receipt(token, answerSealer(token) ?? returned('9007199254740993')));
      }
      const { pathname } = new URL(request.url ?? '', 'http://localhost');
      if (pathname === '/relay') return response.end(JSON.stringify({ relay: relayId }));
      if (!pathname.endsWith('.js')) return response.setHeader('Content-Type', 'text/html').end(importMap?.[0]);
      return response.setHeader('Content-Type', 'text/javascript').end(readFileSync(join(project, pathname)));
    });
    const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] });
    context.after(() => browser.close());
    const page = await browser.newPage();
    const loadAndRun = async <Result>(script: string, call: string) => {
      await page.goto(address, { timeout: 180_000 });
      return page.evaluate<Awaited<Result>>(`import('${script}').then((script) => script.${call})`);
    };

    const { actual, expected } = await loadAndRun<ReturnType<typeof evaluate>>('/vectors.js', `evaluate(${vectors})`);
    assert.deepEqual(actual, expected);

    assert.deepEqual(
      await loadAndRun('/sealing.js', `openAll(${JSON.stringify(sealedVectors)})`),
      sealedVectors.values,
    );
    const sealed = await loadAndRun<ReturnType<typeof sealInPage>>(
      '/sealing.js',
      `sealInPage(${JSON.stringify(fake.file)}, 1200)`,
    );
    const [opened] = await openAll({ ...sealedVectors, values: [{ name: 'Chromium', sealed, opens: {} }] });
    assert.deepEqual(opened?.opens, { bank: 1200, shop: 1200 });

    assert.equal(await loadAndRun('/file-relay.js', `copyFile(${JSON.stringify(fake.file)})`), true);

    const call = `withdraw(${JSON.stringify(fake.file)})`;
    fake.replaceKeys();
    const { signer } = await loadAndRun<ReturnType<typeof withdraw>>('/page.js', call);
    assert.deepEqual(await loadAndRun('/page.js', call), { signer, isExtractable: false, value: '9007199254740993' });
  },
);
