import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { assert, FenbuError, invalidOption, stringifyExactJson } from '../platform/base/index.ts'

/** A broker user for a test. */
export interface TestUser {
  /** The name with which the user logs in. */
  readonly name: string
  /** The user's password, in plain text. */
  readonly password: string
  /** Regular expressions for names, by virtual host. Default: everything in every virtual host. */
  readonly permissions?: Readonly<
    Record<string, { readonly configure: string; readonly write: string; readonly read: string }>
  >
  /** Roles in the management API. Default `['administrator']`, like the default user of a RabbitMQ container. */
  readonly tags?: readonly string[]
}

export interface BrokerSetup {
  /** Broker users in addition to `guest`. */
  readonly users?: readonly TestUser[]
  /** Virtual hosts in addition to `/`. `guest` has all permissions in them. */
  readonly virtualHosts?: readonly string[]
  /** RabbitMQ's `definitions.json`: its content, or the path or file URL of the file. */
  readonly definitions?: object | string | URL
}

type Definitions = Readonly<Record<string, unknown>>

const WHERE = 'startServer'
const ALL = { configure: '.*', write: '.*', read: '.*' }

/** Merges the options into one definitions document. Returns undefined if there is nothing to import. */
export async function definitionsOf(setup: BrokerSetup): Promise<Definitions | undefined> {
  const { users = [], virtualHosts = [], definitions } = setup
  if (!Array.isArray(users) || users.some((user) => typeof user?.password !== 'string'))
    throw invalidOption(WHERE, 'users', typeof users, 'a list of { name, password }')
  if (!Array.isArray(virtualHosts))
    throw invalidOption(WHERE, 'virtualHosts', virtualHosts, 'a list of names')
  if (definitions === undefined && users.length + virtualHosts.length === 0) return undefined
  const given = await read(definitions === undefined ? {} : definitions)
  const section = (name: string): { readonly name?: string }[] => {
    const entries = given[name] ?? []
    if (!Array.isArray(entries)) throw invalidOption(WHERE, `definitions: ${name}`, typeof entries, 'a list')
    return entries
  }
  const named = users.flatMap(({ permissions = {} }) => Object.keys(permissions))
  const vhosts = [
    ...section('vhosts'),
    ...[...new Set([...virtualHosts, ...named, '/'])].map((name) => ({ name })),
  ]
  const everything = Object.fromEntries(vhosts.map((host) => [host?.name, ALL]))
  // The entries of the file come first, so that an error names them by their own index.
  return {
    ...given,
    vhosts,
    users: [
      ...section('users'),
      ...users.map(({ name, password, tags = ['administrator'] }) => ({ name, password, tags })),
    ],
    permissions: [
      ...section('permissions'),
      ...users.flatMap(({ name: user, permissions = everything }) =>
        Object.entries<object>(permissions).map(([vhost, patterns]) => ({ user, vhost, ...patterns })),
      ),
    ],
  }
}

/** Imports definitions as `guest`. Throws `OPTION_INVALID` with the broker's reason. */
export async function importDefinitions(managementPort: number, definitions: Definitions): Promise<void> {
  const { status, body } = await postDefinitions(managementPort, stringifyExactJson(definitions)!.text)
  if (status < 300) return
  const { reason } = JSON.parse(body) as { reason: string }
  const cause =
    status === 401
      ? `${reason}; in the data folder, guest must be an administrator with the password guest`
      : reason
  throw new FenbuError(
    'OPTION_INVALID',
    'not-executed',
    `${WHERE}: cannot load users, virtualHosts or definitions: ${cause}`,
  )
}

/**
 * Uses a plain socket, because test suites stub `fetch`, and nock and MSW intercept `node:http` too. A response
 * to HTTP/1.0 has no chunks, and ends with the connection.
 */
async function postDefinitions(port: number, json: string): Promise<{ status: number; body: string }> {
  const head = [
    'POST /api/definitions HTTP/1.0',
    `Host: 127.0.0.1:${port}`,
    `Authorization: Basic ${btoa('guest:guest')}`,
    `Content-Length: ${Buffer.byteLength(json)}`,
  ]
  const socket = connect(port, '127.0.0.1')
  socket.write(`${head.join('\r\n')}\r\n\r\n${json}`)

  const [, status, body] = /^\S+ (\d+) .*?\r\n\r\n(.*)$/s.exec(await text(socket)) ?? []
  assert(body !== undefined, 'the test server has not answered the import of its definitions')
  return { status: Number(status), body }
}

async function read(definitions: object | string | URL): Promise<Definitions> {
  let content: unknown = definitions
  if (typeof definitions === 'string' || definitions instanceof URL)
    try {
      const { parseJsonText, readInput } = await import('../platform/config/index.ts')
      content = await parseJsonText(await readInput(definitions), { hasBigints: true })
    } catch (error) {
      throw invalidOption(
        WHERE,
        'definitions',
        String(definitions),
        `a readable JSON file; ${(error as Error).message}`,
      )
    }
  if (typeof content === 'object' && content !== null && !Array.isArray(content))
    return content as Definitions
  throw invalidOption(
    WHERE,
    'definitions',
    typeof content,
    'an object in the format of definitions.json, or a path',
  )
}
