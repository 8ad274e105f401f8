// Reads the entries that request bodies and definitions.json have in common. Each function throws for an invalid one.
import type {
  ExchangeDeclaration,
  PasswordHash,
  Permissions,
  QueueDeclaration,
  StoredUser,
  TopicPermissions,
} from '../broker/core/index.ts'
import {
  type Fields,
  flag,
  invalid,
  isUnsupported,
  nameIn,
  shortText,
  table,
  text,
  unsupported,
} from './json.ts'
import type { ManagedBroker } from './managed-broker.ts'
import { isJavaScriptPattern, quotePcre, translatePcre } from './pcre.ts'

const ALGORITHM_PREFIX = 'rabbit_password_hashing_'
/** The size of a salt and digest, by algorithm. */
const HASH_BYTES = { sha256: 36, sha512: 68, md5: 20 } as const
const PATTERN_LENGTH_MAX = 8_192
const TAGS_MAX = 64

export function readExchange(fields: Fields): ExchangeDeclaration {
  return {
    name: shortText(fields, 'name'),
    type: nameIn(fields, 'type', 'direct'),
    isDurable: flag(fields, 'durable', true),
    isAutoDelete: flag(fields, 'auto_delete', false),
    isInternal: flag(fields, 'internal', false),
    args: table(fields, 'arguments'),
  }
}

export function readQueue(fields: Fields): QueueDeclaration {
  let args = table(fields, 'arguments')
  if (fields['type'] !== undefined && fields['type'] !== 'classic' && !args.has('x-queue-type'))
    args = new Map(args).set('x-queue-type', shortText(fields, 'type'))
  return {
    name: nameIn(fields, 'name'),
    isDurable: flag(fields, 'durable', true),
    isAutoDelete: flag(fields, 'auto_delete', false),
    isExclusive: false,
    args,
  }
}

/** An existing user keeps its password and tags unless the entry has new ones. An empty password or hash matches no login. */
export function readUser(server: ManagedBroker, fields: Fields): StoredUser {
  const name = nameIn(fields, 'name')
  const present = server.broker.state.accounts.users.get(name)
  const given = fields['tags'] ?? present?.tags ?? []
  const tags: unknown =
    typeof given === 'string' ? given.split(',', TAGS_MAX + 1).map((tag) => tag.trim()) : given
  if (!Array.isArray(tags)) throw invalid("'tags' must be a list or a comma-separated string")
  if (tags.length > TAGS_MAX || tags.some((tag) => typeof tag !== 'string'))
    throw unsupported(`'tags' must have at most ${TAGS_MAX} strings`)
  const { algorithm, hash } = readPassword(server, fields, present)
  return {
    name,
    algorithm,
    hash,
    tags: tags.map((tag) => shortText({ tag }, 'tag')).filter((tag) => tag !== ''),
  }
}

/** A pattern that is valid in JavaScript keeps that meaning. Any other is read as PCRE. */
export function readPermissions(fields: Fields): Permissions {
  const pattern = (key: string): string =>
    readPattern(fields, key, (value) => (isJavaScriptPattern(value) ? value : translatePcre(value)))
  return { configure: pattern('configure'), write: pattern('write'), read: pattern('read') }
}

/** `unusable` may return a replacement for a pattern that is invalid or cannot be translated. */
export function readTopicPermissions(
  fields: Fields,
  unusable?: (key: string, error: Error) => string,
): TopicPermissions {
  const user = nameIn(fields, 'user')
  const host = nameIn(fields, 'vhost')
  const exchange = shortText(fields, 'exchange')

  // An entry has one user and one virtual host, so RabbitMQ's variables can be replaced before it is stored.
  const expand = (pattern: string): string =>
    pattern.replace(/\{(username|vhost)\}/g, (_, name) => quotePcre(name === 'username' ? user : host))
  const patternOf = (key: string): { given: string; translated: string } => {
    try {
      const given = readPattern(fields, key, (value) => value)
      return { given, translated: readPattern({ [key]: expand(given) }, key, translatePcre) }
    } catch (error) {
      if (unusable === undefined) throw error
      const replacement = unusable(key, error as Error)
      return { given: replacement, translated: replacement }
    }
  }
  const write = patternOf('write')
  const read = patternOf('read')
  return {
    user,
    host,
    exchange,
    given: { write: write.given, read: read.given },
    patterns: { write: write.translated, read: read.translated },
  }
}

export function readPattern(fields: Fields, key: string, translate: (pattern: string) => string): string {
  const value = text(fields, key)
  if (value.length > PATTERN_LENGTH_MAX)
    throw unsupported(`'${key}' exceeds ${PATTERN_LENGTH_MAX} characters`)
  try {
    return translate(value)
  } catch (error) {
    const { message } = error as Error
    if (isUnsupported(error))
      throw unsupported(`the pattern of '${key}' cannot be translated from PCRE: ${message}`)
    throw invalid(`'${key}' is not a valid regular expression: ${message}`)
  }
}

function readPassword(
  server: ManagedBroker,
  fields: Fields,
  present: PasswordHash | undefined,
): PasswordHash {
  const password = text(fields, 'password', '')
  if (password !== '') {
    if (fields['password_hash']) throw invalid("give either 'password' or 'password_hash', not both")
    return server.hashPassword(password)
  }
  if (present && (fields['password'] ?? fields['password_hash'] ?? null) === null) return present
  const hash = text(fields, 'password_hash', '')
  const given = text(fields, 'hashing_algorithm', 'sha256').replace(ALGORITHM_PREFIX, '').toLowerCase()
  if (!Object.hasOwn(HASH_BYTES, given))
    throw unsupported(`'hashing_algorithm' must be one of ${Object.keys(HASH_BYTES).join(', ')}`)
  const algorithm = given as keyof typeof HASH_BYTES
  const bytes = Buffer.from(hash, 'base64')
  if (hash !== '' && bytes.length !== HASH_BYTES[algorithm])
    throw unsupported(`'password_hash' is not the base64 of a salt and a ${algorithm} digest`)
  return { algorithm, hash: bytes.toString('base64') }
}
