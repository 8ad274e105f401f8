// A separate entry point: the package bundles it for the browser, and the lab needs less than half of the models' code.
export { type Address, formatAddress, parseAddress } from './address.ts'
export { entriesText } from './log/log-view.ts'
export { MESSAGE_MS } from './plans.ts'
export { runScenario, type Scenario } from './scenario.ts'
export { SCENARIOS } from './scenarios.ts'
export { yAt } from './space-time.ts'
