import { defineConfig, globalIgnores } from 'eslint/config';
import typescript from 'typescript-eslint';

// Rules with type information matter here: without its await, the check of a signature would always pass.
export default defineConfig(globalIgnores(['**/dist']), {
  files: ['**/*.ts'],
  extends: [typescript.configs.strictTypeChecked, typescript.configs.stylisticTypeChecked],
  languageOptions: { parserOptions: { projectService: true } },
  rules: {
    eqeqeq: 'error',
    '@typescript-eslint/restrict-template-expressions': ['error', { allowAny: false, allowNullish: false }],
    '@typescript-eslint/no-floating-promises': [
      'error',
      { allowForKnownSafeCalls: [{ from: 'package', package: 'node:test', name: 'test' }] },
    ],
  },
});
