// Helpers that few modules need. Every thread loads `index.ts` when it starts, so they are not in it.
export { type CommandFlags, commandHint, shellCommand } from './shell-command.ts'
