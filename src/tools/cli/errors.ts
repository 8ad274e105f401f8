import { FenbuError, isFenbuError } from '../../platform/base/index.ts'

export { cliError } from '../inspect/internal.ts'

/** Adds the name of a file to the server's error about its content. */
export function withFileName(
  error: unknown,
  { amqpUsers, definitions }: { readonly amqpUsers?: string; readonly definitions?: string },
): unknown {
  if (!isFenbuError(error, 'OPTION_INVALID')) return error
  const named = (file: string): Error =>
    new FenbuError(error.code, error.outcome, `${file}: ${error.message}`)
  if (error.message.startsWith('startServer: definitions')) return named(`--definitions ${definitions}`)
  return amqpUsers !== undefined && /: users\b/.test(error.message)
    ? named(`--amqp-users ${amqpUsers}`)
    : error
}
