// For `make lint`. A file gets every section that matches it.
import js from "@eslint/js";
import globals from "globals";

const FOR_NODE = ["clients/**", "tests/**", "eslint.config.mjs"];

export default [
  js.configs.recommended,
  { ignores: FOR_NODE, languageOptions: { globals: globals.browser } },
  { files: FOR_NODE, languageOptions: { globals: globals.nodeBuiltin } },
  { files: ["clients/**"], rules: { "eqeqeq": "error", "no-throw-literal": "error", "no-var": "error", "prefer-const": "error" } },
];
