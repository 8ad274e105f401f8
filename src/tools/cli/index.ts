export { EXIT } from './exit.ts'
export { escapeControls } from './output/escape.ts'
export { outputError, printMessage } from './output/output.ts'
export { run } from './run.ts'
