export { findRuns, readRunGroups } from './runs.ts'
export { openWorkflowTable } from './table.ts'
export { commandOf, errorText, jsonOf, targetFlags } from './texts.ts'
