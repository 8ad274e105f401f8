export { escapeControls } from './escape.ts'
export { EXIT } from './exit.ts'
export { outputError, printMessage } from './output.ts'
export { run } from './run.ts'
