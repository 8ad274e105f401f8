// Turns the errors of the driver into fenbu's. Redis 7.0 and earlier do not say which command, key or channel they have denied.

import { shownError } from '../../base/index.ts'
import { TLS_FAULTS, tlsFaultOf } from '../../host/index.ts'
import { engineError } from '../errors.ts'
import type { RedisScript } from './scripts.ts'

const REDIRECTED = /^(MOVED|ASK) /
/** A `Cluster` has given up after these replies. */
const SLOT_MIGRATING = /Too many Cluster redirections.*\b(TRYAGAIN|ASK|MOVED)\b/
const COMMAND_DENIED = /can't run this command/
const COMMAND_UNKNOWN = /Unknown (?:\w+ )?command called from/
const KEY_DENIED = /(?:permissions to|can't) access .*\bkeys?\b/
const CHANNEL_DENIED = /(?:permissions to access|can't publish to) .*\bchannels?\b/
const NOT_LOGGED_IN = /\b(NOAUTH|WRONGPASS)\b/
/** Locks, ids and sessions may be there, so another number could restart the sequences of ids. */
const DATABASE_REMEDY =
  'correct the database number; keys that were written with the refused number are in database 0, so write /0 to keep them'

/** The request that has failed. */
export interface RedisRequest {
  readonly script?: RedisScript
  /** Its first key or its channel, with the key prefix. Every channel is named after a key. */
  readonly key: string
}

/** `socketError` is the client's latest connection error, which the driver does not pass to the commands that it fails. */
export function redisFailure(
  url: string,
  cause: Error,
  socketError: unknown,
  request: RedisRequest | undefined,
): Error {
  const { name, message } = cause
  if (name === 'ReplyError') {
    const isSelect = (cause as { readonly command?: { readonly name: string } }).command?.name === 'select'
    const remedy = isSelect && !NOT_LOGGED_IN.test(message) ? DATABASE_REMEDY : remedyFor(message, request)
    return engineError('ENGINE_REFUSED', `${url} refuses: ${message}${remedy ? `; ${remedy}` : ''}`, {
      cause,
    })
  }

  if (SLOT_MIGRATING.test(message)) {
    const remedy = 'finish the migration, or run redis-cli --cluster fix'
    const problem = `${url} is migrating the slot of the key; ${remedy}`
    return engineError('ENGINE_UNREACHABLE', problem, { cause, outcome: 'unknown' })
  }

  // A `Cluster` that is refused the slot map keeps asking for it, so its commands only time out.
  const nodeError = (socketError as { readonly lastNodeError?: Error } | undefined)?.lastNodeError
  if (nodeError?.name === 'ReplyError') {
    const problem = `${url} refuses the command CLUSTER SLOTS: ${nodeError.message}`
    return engineError('ENGINE_UNREACHABLE', problem, { cause: nodeError, outcome: 'unknown' })
  }

  const reason = name === 'MaxRetriesPerRequestError' ? (socketError ?? 'the connection was closed') : cause
  const advice = certificateAdvice(nodeError ?? reason)
  return engineError('ENGINE_UNREACHABLE', `${url} did not answer: ${shownError(reason)}${advice}`, {
    cause: reason instanceof Error ? reason : cause,
    outcome: 'unknown',
  })
}

/** Some providers use a self-signed certificate and publish no authority, and the option `tls` always verifies. */
function certificateAdvice(error: unknown): string {
  if (tlsFaultOf(error) !== 'untrusted') return ''
  const client =
    'give locks, ids and sessions an ioredis client with its own TLS options, as { redis: client }'
  return `; ${TLS_FAULTS.untrusted.todo}, or ${client}`
}

function remedyFor(message: string, request: RedisRequest | undefined): string | undefined {
  if (REDIRECTED.test(message))
    return 'for Redis Cluster add ?cluster=true to the URL, or pass { redis: new Cluster(nodes) }'
  if (request === undefined) return undefined

  // The rest of a key can be a secret, such as the id in a key of connect-redis.
  const pattern = `${/^[^:]*:(?:.*?fenbu:)?/.exec(request.key)?.[0] ?? ''}*`
  if (KEY_DENIED.test(message)) return `the user needs the keys ~${pattern}`
  if (CHANNEL_DENIED.test(message)) return `the user needs the channels &${pattern}`

  const commands = commandsAtError(message, request.script)
  if (commands.length === 0) return undefined
  if (COMMAND_DENIED.test(message)) return `the user needs ${commands.map((name) => `+${name}`).join(' ')}`
  if (COMMAND_UNKNOWN.test(message)) return `the server has disabled or renamed ${commands.join(' or ')}`
  return undefined
}

/** The commands on the line of the script that the server's error refers to. */
function commandsAtError(message: string, script: RedisScript | undefined): readonly string[] {
  const lineNumber = Number(/user_script:(\d+)/.exec(message)?.[1])
  const line = script?.text.split('\n')[lineNumber - 1] ?? ''
  const calls = [...line.matchAll(/redis\.call\('(\w+)'/g)]
  return [...new Set(calls.map(([, name]) => name!.toLowerCase()))]
}
