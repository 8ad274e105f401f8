import { ByteReader, ByteWriter } from '../../../../platform/bytes/index.ts'
import { type FieldTable, type FieldValue, mqError, readTable } from '../../../../protocols/amqp/index.ts'
import type { Login, UserTable } from '../users.ts'
import type { Peer } from './client-link.ts'

/** A SASL mechanism. */
interface Mechanism {
  readonly name: string
  authenticate(users: UserTable, response: Uint8Array, peer: Peer): Login
}

const PLAIN: Mechanism = {
  name: 'PLAIN',
  authenticate(users, response, peer) {
    // RFC 4616: authorization identity (ignored), user name and password, separated by NUL.
    const [, name, password] = new ByteReader(response).utf8(response.length).split('\0')
    if (name === undefined || password === undefined) return undefined
    return users.byPassword(name, password, peer)
  },
}

const AMQPLAIN: Mechanism = {
  name: 'AMQPLAIN',
  authenticate(users, response, peer) {
    const table = readBareTable(response)
    const name = table.get('LOGIN')
    const password = table.get('PASSWORD')
    if (typeof name !== 'string' || typeof password !== 'string') return undefined
    return users.byPassword(name, password, peer)
  },
}

/** Equivalent to PLAIN with the default credentials, as in RabbitMQ 4: it fails once `guest` is removed or has another password. */
const ANONYMOUS: Mechanism = {
  name: 'ANONYMOUS',
  authenticate: (users, _response, peer) => users.byPassword('guest', 'guest', peer),
}

const EXTERNAL: Mechanism = {
  name: 'EXTERNAL',
  authenticate: (users, _response, { certificateName }) =>
    certificateName === undefined ? undefined : users.byCertificate(certificateName),
}

const MECHANISMS: readonly Mechanism[] = [PLAIN, AMQPLAIN, EXTERNAL, ANONYMOUS]

/** Lists the mechanisms for `connection.start`. EXTERNAL is offered only to clients with a certificate. */
export function mechanismsFor(peer: Peer): string {
  return offeredTo(peer)
    .map(({ name }) => name)
    .join(' ')
}

function offeredTo({ certificateName }: Peer): readonly Mechanism[] {
  return MECHANISMS.filter((one) => one !== EXTERNAL || certificateName !== undefined)
}

/** Throws `MQ_COMMAND_INVALID` for a mechanism that was not offered. */
export function authenticate(users: UserTable, name: string, response: Uint8Array, peer: Peer): Login {
  const mechanism = offeredTo(peer).find((one) => one.name === name)
  if (mechanism === undefined)
    throw mqError('MQ_COMMAND_INVALID', `the authentication mechanism '${name}' was not offered`)
  return mechanism.authenticate(users, response, peer)
}

/** AMQPLAIN sends a table without its length. */
function readBareTable(bytes: Uint8Array): FieldTable | ReadonlyMap<string, FieldValue> {
  const writer = new ByteWriter(bytes.length + 4)
  writer.uint32(bytes.length)
  writer.bytes(bytes)
  return readTable(new ByteReader(writer.view()))
}
