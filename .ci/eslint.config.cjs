// The dashboard, the documentation site and the samples have modules for browsers. All other scripts run in Node.js.

const js = require("@eslint/js");
const globals = require("globals");

const browserFiles = ["src/**/*.js", "docs/**/*.js", "samples/**/*.js"];

module.exports = [
    js.configs.recommended,
    { files: browserFiles, languageOptions: { globals: globals.browser } },
    { ignores: browserFiles, languageOptions: { globals: globals.node } },
];
