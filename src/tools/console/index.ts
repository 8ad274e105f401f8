export { CONSOLE_ERRORS } from './errors.ts'
export { openConsole } from './server.ts'
