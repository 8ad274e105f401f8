import { optionError } from '../../platform/base/index.ts'

/** Whether a value has methods of these names. Clients are recognised by shape, since fenbu imports no ORM. */
export function hasMethods(value: unknown, ...names: readonly string[]): boolean {
  return names.every(
    (name) => typeof (value as Record<string, unknown> | null | undefined)?.[name] === 'function',
  )
}

/** The error for a client of a known ORM that cannot be used as it is configured. */
export function unsupported(where: string, client: string, alternative: string): Error {
  return optionError('OPTION_INVALID', `${where} is ${client}, which is not supported: ${alternative}`)
}
