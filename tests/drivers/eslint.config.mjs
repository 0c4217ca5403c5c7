// Lint rules for the driver tests. tsc reports undefined names.
import js from '@eslint/js';

export default [
  js.configs.recommended,
  { rules: { eqeqeq: 'error', 'no-undef': 'off', 'no-var': 'error', 'prefer-const': 'error', 'max-lines': ['error', 500] } },
];
