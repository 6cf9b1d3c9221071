const js = require("@eslint/js");
const globals = require("globals");

module.exports = [
  js.configs.recommended,
  // Scripts run either in a report's page or in Node.js.
  { languageOptions: { globals: { ...globals.browser, ...globals.node } } },
];
