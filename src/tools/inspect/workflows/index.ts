export { runProblems, scheduleProblems, stallProblems } from './problems.ts'
export { findRuns, readRunGroups, readSchedules, searchRuns } from './runs.ts'
export { openWorkflowTable } from './table.ts'
export { commandOf, errorText, isDelayed, jsonOf, targetFlags } from './texts.ts'
