// The command line that does the same as an action. It has no credentials, and is quoted for a POSIX shell.
import { stringifyExactJson, withoutCredentials } from '../base/index.ts'
import {
  addressOf,
  hideSecrets,
  type Inspector,
  parseArguments,
  type Source,
  tlsFor,
  urlsOf,
} from '../inspect/index.ts'
import type { ActionName, Actions } from './api.ts'

type Flags = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>
type CommandTable = { readonly [Name in ActionName]: (request: Actions[Name]['request']) => string }

export const DEAD_LETTERS_DEFAULT = 200

/** `tlsFlags` are the console's own `--tls-…` flags, by name. */
export function commandsOf(inspector: Inspector, tlsFlags: Flags): CommandTable {
  const { settings } = inspector
  const { isDubbo: dubbo, hasTlsProviders, schema } = settings
  const at = (source: Exclude<Source, 'outbox'>): Flags => ({
    url: addressOf(settings, source),
    ...(tlsFor(settings, urlsOf(settings, source)[0]).tls && tlsFlags),
  })
  return {
    call({ service, method, args, version: range, group }) {
      const texts = parseArguments(args).map((value) => stringifyExactJson(value)!.text)
      return line('call', [service, method, ...texts], {
        range,
        group,
        dubbo,
        'tls-providers': hasTlsProviders,
        ...at('registry'),
      })
    },
    'read-dead-letters': ({ queue, count = DEAD_LETTERS_DEFAULT }) =>
      line('mq get', [`${queue}.dead`], { count, ...at('mq') }),
    replay: ({ queue, group, limit, rate, dryRun }) =>
      line('mq replay', [`${queue}.dead`], {
        reason: group?.reason,
        'error-group': group?.error,
        limit,
        rate,
        'dry-run': dryRun,
        ...at('mq'),
      }),
    resolve({ id, resolution, dryRun }) {
      const database = Object.entries(settings.databases).map(
        ([name, url]) => `${name}=${withoutCredentials(url)}`,
      )
      const targets = { ...at('log'), database, schema }
      if (dryRun)
        return resolution === 'recover' ? line('tx list', [], targets) : line('tx show', [id], targets)
      return line('tx resolve', [], { ...(resolution !== 'recover' && { [resolution]: id }), ...targets })
    },
    retry({ database, messageIds }) {
      const { url, dialect } = inspector.outboxNamed(database)
      return line('outbox retry', messageIds ?? [], {
        failed: !messageIds,
        url: withoutCredentials(url),
        schema: dialect === 'postgres' ? schema : undefined,
      })
    },
  }
}

function line(verb: string, operands: readonly string[], flags: Flags): string {
  const options = Object.entries(flags).flatMap(([name, given]) =>
    [given ?? false].flat().flatMap((value) => {
      if (typeof value === 'boolean') return value ? `--${name}` : []
      return `${value}`.startsWith('-') ? `--${name}=${value}` : [`--${name}`, `${value}`]
    }),
  )
  const words = operands.some((word) => word.startsWith('-'))
    ? [...options, '--', ...operands]
    : [...operands, ...options]
  return `fenbu ${verb} ${words.map((word) => quoted(hideSecrets(word))).join(' ')}`
}

function quoted(word: string): string {
  return /^[\p{L}\p{N}_./:,@+=-]+$/u.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
}
