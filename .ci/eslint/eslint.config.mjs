// The rules for JavaScript files. scripts/lint-scripts.sh chooses the files, and runs ESLint in the top folder.
import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  { files: ['integration/**'], languageOptions: { sourceType: 'commonjs', globals: globals.node } },
  { files: ['internal/admin/dashboard/**'], languageOptions: { globals: globals.browser } },
];
