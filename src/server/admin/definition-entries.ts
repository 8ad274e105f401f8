// Reads the entries of definitions.json where RabbitMQ's import accepts more than its other requests do.
import {
  type ExchangeDeclaration,
  exchangeTypeOf,
  type Permissions,
  type QueueDeclaration,
  type QueueType,
  readQueueSettings,
  type TopicPermissions,
} from '../broker/core/index.ts'
import { readExchange, readPattern, readQueue, readTopicPermissions } from './entries.ts'
import { type Fields, isUnsupported, nameIn, shortText, unsupported } from './json.ts'
import { translatePcre } from './pcre.ts'

/** Matches no name, not even the empty one. */
const NOTHING = '(?!)'
const FLAG_VALUES: readonly unknown[] = [true, false, 'true', 'false']
/** The values of a queue's `type`. Some releases of RabbitMQ export the name of the Erlang module. */
const QUEUE_TYPE = /^(?:rabbit_)?(quorum|stream)(?:_queue)?$/
/** Releases before 3.6 name no algorithm, and hash with MD5. */
const MD5_RELEASE = /^3\.[0-5]\./
const MD5_BASE64_LENGTH = 28

export function importedExchange(entry: Fields): ExchangeDeclaration {
  // RabbitMQ stores any value as a property of an exchange.
  for (const key of ['durable', 'auto_delete', 'internal'])
    if (!FLAG_VALUES.includes(entry[key] ?? false)) throw unsupported(`'${key}' must be true or false`)

  const exchange = readExchange(entry)
  try {
    exchangeTypeOf(exchange.type, exchange.args)
  } catch (error) {
    // The types of RabbitMQ's plugins start with `x-`. Any other unknown type is a mistake.
    const type = exchange.type === 'x-delayed-message' ? exchange.args.get('x-delayed-type') : exchange.type
    const isOfPlugin = typeof type === 'string' && type.startsWith('x-')
    throw isOfPlugin ? unsupported((error as Error).message) : error
  }
  return exchange
}

/** The default queue type in the entry of a virtual host. RabbitMQ exports the text `undefined` where none is set. */
export function importedDefaultQueueType(entry: Fields | null): QueueType | 'stream' | undefined {
  const given = [
    entry?.['default_queue_type'],
    (entry?.['metadata'] as Fields | null)?.['default_queue_type'],
  ]
  return given.find((type) => type === 'classic' || type === 'quorum' || type === 'stream')
}

/** The caller checks the arguments of a new queue with `checkNewQueue`. */
export function importedQueue(entry: Fields): QueueDeclaration {
  if (nameIn(entry, 'name').startsWith('amq.')) throw unsupported("the prefix 'amq.' is reserved")
  const type = typeof entry['type'] === 'string' ? QUEUE_TYPE.exec(entry['type'])?.[1] : undefined
  const queue = readQueue({ ...entry, type })
  if (queue.args.size === 0) return queue

  const args = new Map(queue.args)
  // RabbitMQ exports this text for a queue of a virtual host without a default type.
  if (args.get('x-queue-type') === 'undefined') args.delete('x-queue-type')
  // Java clients write `Long.MAX_VALUE` for "no limit".
  for (const name of ['x-max-length', 'x-max-length-bytes', 'x-delivery-limit']) {
    const limit = args.get(name)
    if ((typeof limit === 'bigint' || typeof limit === 'number') && limit > Number.MAX_SAFE_INTEGER)
      args.set(name, Number.MAX_SAFE_INTEGER)
  }
  return { ...queue, args }
}

export function checkNewQueue(queue: QueueDeclaration): void {
  const { args, isDurable } = queue
  for (const name of ['x-dead-letter-exchange', 'x-dead-letter-routing-key'])
    if (typeof args.get(name) === 'string') shortText({ [name]: args.get(name) }, name)

  const type = args.get('x-queue-type')
  if (type === 'stream') throw unsupported('streams are not supported')
  if (type === 'quorum' && !isDurable) throw unsupported('a quorum queue must be durable')
  if (type === 'quorum' && !Number.isInteger(args.get('x-delivery-limit') ?? 0))
    throw unsupported("'x-delivery-limit' must be an integer")
  readQueueSettings(queue)
}

/** Adds the algorithm that an old export leaves out. */
export function withHashingAlgorithm(user: Fields, document: Fields): Fields {
  const release = document['rabbitmq_version'] ?? document['rabbit_version']
  const hash = user['password_hash']
  const isOld = typeof release === 'string' && MD5_RELEASE.test(release)
  const isMd5 = isOld && typeof hash === 'string' && hash.length === MD5_BASE64_LENGTH
  return isMd5 ? { ...user, hashing_algorithm: user['hashing_algorithm'] ?? 'md5' } : user
}

/** A pattern that cannot be translated grants nothing. Skipping the entry would leave the user's earlier permissions in force. */
export function importedPermissions(entry: Fields, warn: (problem: string) => void): Permissions {
  const pattern = (key: string): string => {
    try {
      return readPattern(entry, key, translatePcre)
    } catch (error) {
      if (!isUnsupported(error)) throw error
      warn(`grants no ${key} permission: ${(error as Error).message}`)
      return NOTHING
    }
  }
  return { configure: pattern('configure'), write: pattern('write'), read: pattern('read') }
}

/** A pattern that cannot be used allows no routing key. Skipping the entry would allow them all. */
export function importedTopicPermissions(entry: Fields, warn: (problem: string) => void): TopicPermissions {
  return readTopicPermissions(entry, (key, error) => {
    warn(`grants no ${key} permission: ${error.message}`)
    return NOTHING
  })
}
