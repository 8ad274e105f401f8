import { mqError } from '../../protocols/amqp/index.ts'
import { type Broker, type Changed, hostsOf, User, type VirtualHost } from '../broker/core/index.ts'
import { type Fields, parseBody, toJson } from './json.ts'
import type { ManagedBroker, ManagedConnection } from './managed-broker.ts'

export interface ManagementResponse {
  readonly status: number
  readonly body: string
  readonly location?: string
}

/** The user tags that give access, from the least to the most. `policymaker` counts as `management`. */
const ROLES = ['management', 'monitoring', 'administrator'] as const
export type Role = (typeof ROLES)[number]

/** A method, a path below `/api/` in which `:name` is a parameter, and the handler. */
export type Route = readonly [
  request: string,
  handle: (call: Call) => ManagementResponse | Promise<ManagementResponse>,
  role?: Role,
]

export const NO_CONTENT: ManagementResponse = { status: 204, body: '' }
export const CREATED: ManagementResponse = { status: 201, body: '' }

export function ok(value: unknown, status = 200): ManagementResponse {
  return { status, body: toJson(value) }
}

export function refused(status: number, error: string, reason: string): ManagementResponse {
  return { status, body: JSON.stringify({ error, reason }) }
}

/** Returns the value, or throws the error for status 404. */
export function found<Value>(value: Value | undefined | false): Value {
  if (value === undefined || value === false) throw mqError('MQ_NOT_FOUND', 'Not Found')
  return value
}

type Texts<Name extends string> = { readonly [Key in Name]?: string }

/** One authenticated request. */
export class Call {
  readonly server: ManagedBroker
  readonly broker: Broker
  readonly user: User
  /** The parameters of the path. */
  readonly path: Texts<'vhost' | 'name' | 'user' | 'source' | 'kind' | 'key'>
  readonly query: Texts<'page' | 'name' | 'sort' | 'columns'>
  readonly #body: string

  constructor(server: ManagedBroker, user: User, path: Call['path'], query: Call['query'], body: string) {
    this.server = server
    this.broker = server.broker
    this.user = user
    this.path = path
    this.query = query
    this.#body = body
  }

  get bodyBytes(): number {
    return Buffer.byteLength(this.#body)
  }

  /** Returns the fields of the body, overridden by the parameters of the path. */
  fields(): Fields {
    return { ...parseBody(this.#body), ...this.path }
  }

  hasRole(role: Role): boolean {
    const tags = this.broker.users
      .tags(this.user.name)
      .map((tag) => (tag === 'policymaker' ? 'management' : tag))
    return ROLES.slice(ROLES.indexOf(role)).some((one) => tags.includes(one))
  }

  /** Returns the virtual host of the path, or all that the user may see if the path has none. */
  hosts(): VirtualHost[] {
    if (this.path.vhost !== undefined) return [this.host()]
    const seesAll = this.hasRole('monitoring')
    return hostsOf(this.broker.state, (name) => seesAll || this.user.mayEnter(name))
  }

  /** Returns the virtual host of the path. One that the user may not see is reported as missing. */
  host(): VirtualHost {
    const name = this.path.vhost!
    return found(
      (this.user.mayEnter(name) || this.hasRole('monitoring')) && this.broker.state.hosts.get(name),
    )
  }

  /** Returns the connections to `hosts()`. */
  connections(): ManagedConnection[] {
    const hosts = new Set(this.hosts())
    return this.server.connections().filter(({ client }) => hosts.has(client.host))
  }

  /**
   * Runs `begin` while no other change is in flight, so that its checks still hold when its changes are applied. It passes
   * a new `track()` to each change that it starts. Resolves with its result once they are all applied.
   */
  change<Result>(begin: (track: () => Changed) => Result): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.broker.journal.barrier(() => {
        let pending = 1
        let result: Result
        const ended: Changed = (error) => {
          if (error) reject(error)
          else if (--pending === 0) resolve(result)
        }
        try {
          result = begin(() => {
            pending++
            return ended
          })
          ended()
        } catch (error) {
          reject(error)
        }
      })
    })
  }
}

/** A request of the server itself, which has every role and is no user. */
export class ServerCall extends Call {
  constructor(server: ManagedBroker, body: string) {
    super(server, new User('', server.broker.users), {}, {}, body)
  }

  override hasRole(): boolean {
    return true
  }
}
