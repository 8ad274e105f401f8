export { EXIT } from './exit.ts'
export { outputError, printMessage } from './output/output.ts'
export { run } from './run.ts'
