import { FenbuError, isFenbuError } from '../../platform/base/index.ts'

export { cliError } from '../inspect/internal.ts'

/** The server marks an error about the content of an option that `fenbu server` reads from a file. */
interface ContentError extends FenbuError {
  readonly option?: 'definitions' | 'users'
}

/** Adds the name of a file to the server's error about its content. */
export function withFileName(
  error: unknown,
  { amqpUsers, definitions }: { readonly amqpUsers?: string; readonly definitions?: string },
): unknown {
  if (!isFenbuError(error, 'OPTION_INVALID')) return error
  const named = (file: string): Error =>
    new FenbuError(error.code, error.outcome, `${file}: ${error.message}`)
  const { option }: ContentError = error
  if (option === 'definitions') return named(`--definitions ${definitions}`)
  return option === 'users' && amqpUsers !== undefined ? named(`--amqp-users ${amqpUsers}`) : error
}
