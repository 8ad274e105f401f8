export { openPaused, type PausedWorkflows } from './paused.ts'
export { WORKFLOW_TABLES } from './store/table.ts'
export { openSkippingTime } from './time-skipping.ts'
