// dist/esm is for bundlers, because a bundle that is an ES module cannot require Node's modules. Node itself loads the
// CommonJS build for both import and require, so that a process has only one copy of each error class.
require("node:fs").writeFileSync("dist/esm/package.json", '{ "type": "module" }\n');
