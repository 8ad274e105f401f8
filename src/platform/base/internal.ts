// Helpers that few modules need. Every thread loads `index.ts` when it starts, so they are not in it.
export { AttemptTimer } from './attempt-timer.ts'
export { isOwnCode, isPublicError } from './disclosure.ts'
export { type CommandFlags, commandHint, shellCommand } from './shell-command.ts'
