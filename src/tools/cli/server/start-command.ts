import { type CommandFlags, commandHint } from '../../../platform/base/internal.ts'

/** The command that starts a server with these flags, for a shell of this machine. */
export function startCommand(flags: CommandFlags): string {
  return commandHint('fenbu server', [], flags, process.platform === 'win32' ? 'windows' : 'posix')
}
