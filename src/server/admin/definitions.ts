// Export and import of RabbitMQ's definitions.json.
import { isFenbuError } from '../../platform/base/index.ts'
import { RAISE_HEAP } from '../../platform/config/internal.ts'
import { limitForHeap } from '../../platform/host/index.ts'
import { type FieldTable, isSameValue } from '../../protocols/amqp/index.ts'
import {
  type AccountChange,
  type Broker,
  bindingWeight,
  type Changed,
  type ExchangeDeclaration,
  exchangeTypeOf,
  INITIAL_USER,
  kibibytesOf,
  type Policy,
  Queue,
  type QueueDeclaration,
  type QueueType,
  type StoredUser,
  settingOf,
  VirtualHost,
  withDefaultQueueType,
} from '../broker/core/index.ts'
import { disconnectDeleted, hostChanges, permissionRecords, userChanges } from './account-routes.ts'
import { bodyLimit } from './body-limit.ts'
import { type Call, type ManagementResponse, NO_CONTENT, ok, type Route, ServerCall } from './call.ts'
import {
  checkNewQueue,
  importedDefaultQueueType,
  importedExchange,
  importedPermissions,
  importedQueue,
  importedTopicPermissions,
  withHashingAlgorithm,
} from './definition-entries.ts'
import { readUser } from './entries.ts'
import { checkFirstPolicies } from './first-policies.ts'
import {
  choice,
  type Fields,
  fieldsOf,
  invalid,
  isUnsupported,
  nameIn,
  shortText,
  table,
  toExactJson,
  toJson,
  unsupported,
} from './json.ts'
import {
  hasOnlyKeysWithoutEffect,
  keysWithoutEffect,
  OPERATOR_COMPONENT,
  operatorParameter,
  policiesWith,
  readPolicy,
} from './policy-entries.ts'
import { policyRecords } from './policy-routes.ts'
import {
  bindingDefinition,
  bindingsOf,
  exchangeDefinition,
  exchangesOf,
  queueDefinition,
  queuesOf,
} from './records.ts'
import { RABBITMQ_VERSION } from './status-routes.ts'
import { topicPermissionRecords } from './topic-permission-routes.ts'

/** Number of warnings of one import that also go to the server's log. */
const LOGGED_WARNINGS_MAX = 20
/** An import may have one entry, and the broker after it one object, for this many bytes of the heap. */
const HEAP_BYTES_PER_ENTRY = 2_048

export const DEFINITION_ROUTES: readonly Route[] = ['definitions', 'definitions/:vhost'].flatMap(
  (path): Route[] => [
    [`GET ${path}`, exportDefinitions, 'administrator'],
    [`POST ${path}`, importDefinitions, 'administrator'],
  ],
)

/** Leaves out password hashes, and exclusive and server-named queues. The export of one virtual host does not name it. */
function exportDefinitions(call: Call): ManagementResponse {
  const hosts = call.hosts()
  const isWhole = call.path.vhost === undefined
  const isExported = (one: object): boolean =>
    !(one instanceof Queue && (one.isExclusive || one.name.startsWith('amq.')))
  const scoped = (entry: Fields): Fields => (isWhole ? entry : { ...entry, vhost: undefined })
  const body = toExactJson({
    rabbit_version: RABBITMQ_VERSION,
    rabbitmq_version: RABBITMQ_VERSION,
    product_name: 'fenbu',
    product_version: call.broker.version,
    ...(isWhole && {
      users: call.broker.users.names().map((name) => ({ name, tags: call.broker.users.tags(name) })),
      vhosts: hosts.map(({ name }) => hostDefinition(call, name)),
      permissions: permissionRecords(call),
      topic_permissions: topicPermissionRecords(call),
      global_parameters: [],
    }),
    parameters: policyRecords(hosts, true, operatorParameter).map(scoped),
    policies: policyRecords(hosts, false).map(scoped),
    queues: queuesOf(hosts)
      .filter(isExported)
      .map((queue) => exportedQueue(call, queue))
      .map(scoped),
    exchanges: exchangesOf(hosts)
      .filter(({ exchange }) => !VirtualHost.isPredeclared(exchange.name))
      .map(exchangeDefinition)
      .map(scoped),
    bindings: bindingsOf(hosts)
      .filter(({ source, destination }) => source !== '' && isExported(destination))
      .map(bindingDefinition)
      .map(scoped),
  })
  return { status: 200, body }
}

function hostDefinition({ broker }: Call, name: string): Fields {
  const type = broker.state.accounts.defaultQueueType(name)
  return type === 'classic' ? { name } : { name, metadata: { default_queue_type: type } }
}

/** A queue that is older than the default type of its virtual host names its own type, or an import would change it. */
function exportedQueue({ broker }: Call, queue: Queue): Fields {
  const definition = queueDefinition(queue)
  if (broker.state.accounts.defaultQueueType(queue.virtualHost) === 'classic') return definition
  return { ...definition, arguments: new Map([...queue.args, ['x-queue-type', queue.settings.type]]) }
}

/** The end of each broker's latest import. */
const latestImports = new WeakMap<Broker, Promise<unknown>>()

/** Checks all entries before it changes anything. Importing the same definitions again completes an interrupted import. */
export function importDefinitions(call: Call): Promise<ManagementResponse> {
  // Imports run one at a time, because the limit of each must count the objects of the one before it.
  const previous = latestImports.get(call.broker) ?? Promise.resolve()
  // A leader that steps down fails both the running import and the waiting ones.
  const { server } = call
  const response = server.whileServing(() => previous).then(() => server.whileServing(() => runImport(call)))
  latestImports.set(
    call.broker,
    Promise.allSettled([response]).then(() => undefined),
  )
  return response
}

/** Checks the entries, and changes the accounts. The parsed body is garbage once this has returned. */
async function beginImport(call: Call): Promise<ImportPlan> {
  const limit = bodyLimit('import')
  if (call.bodyBytes > limit.bytes) throw invalid(`the definitions exceed ${limit.text}`)

  const document = call.fields()
  return await call.change((track) => {
    const checked = new ImportPlan(call, document)
    for (const change of checked.accounts.splice(0)) call.broker.changes.changeAccount(change, track())
    return checked
  })
}

async function runImport(call: Call): Promise<ManagementResponse> {
  const plan = await beginImport(call)
  if (plan.deletesGuest) disconnectDeleted(call, INITIAL_USER.name)
  await call.change((track) => plan.declare(track))
  await call.change((track) => plan.bind(track))
  // A length limit acts at once, so its dead-letter exchange must be bound before.
  await call.change((track) => plan.putPolicies(track))
  const { warnings } = plan
  // A server that imports at its start logs the warnings itself, and it need not be the leader.
  const logged = call instanceof ServerCall ? [] : warnings.slice(0, LOGGED_WARNINGS_MAX)
  for (const warning of logged) call.server.warn(`Import of definitions: ${warning}`)
  return warnings.length === 0 ? NO_CONTENT : ok({ warnings })
}

function isOperatorPolicy(parameter: Fields): boolean {
  return parameter['component'] === OPERATOR_COMPONENT
}

interface PlannedBinding {
  readonly source: string
  readonly destination: string
  readonly isToQueue: boolean
  readonly routingKey: string
  readonly args: FieldTable
}

/** The new objects of one virtual host. */
interface HostPlan {
  readonly name: string
  /** The present state, or that of a new virtual host. */
  readonly host: VirtualHost
  defaultQueueType: QueueType
  readonly exchanges: Map<string, ExchangeDeclaration>
  readonly queues: Map<string, QueueDeclaration>
  readonly bindings: PlannedBinding[]
  readonly policies: Policy[]
}

/**
 * The checked entries of one import. The constructor throws for the first invalid one, with its section, index and name. It
 * skips, with a warning, an entry that RabbitMQ accepts and this broker cannot hold, and the entries that depend on it.
 */
class ImportPlan {
  readonly accounts: AccountChange[] = []
  readonly warnings: string[] = []
  deletesGuest = false
  readonly #call: Call
  readonly #entriesMax = limitForHeap(Number.POSITIVE_INFINITY, HEAP_BYTES_PER_ENTRY)
  /** The present and the planned objects of all virtual hosts, counted like `VirtualHost.size`. */
  #objects = 0
  /** Stands for each new virtual host. */
  readonly #emptyHost = new VirtualHost('')
  readonly #hosts = new Map<string, HostPlan>()
  readonly #users = new Set<string>()
  /** The `keyOf` each skipped entry. */
  readonly #skipped = new Set<string>()

  constructor(call: Call, document: Fields) {
    this.#call = call
    const entries = Object.values(document).reduce(
      (sum: number, list) => sum + (Array.isArray(list) ? list.length : 0),
      0,
    )
    if (entries > this.#entriesMax)
      throw invalid(`${entries} entries exceed the limit of ${this.#entriesMax}; ${RAISE_HEAP}`)

    for (const { size } of call.broker.state.hosts.values()) this.#objects += size
    const each = (section: string, read: (entry: Fields, label: string) => unknown): void =>
      this.#each(section, document[section] ?? [], read)
    for (const host of call.hosts()) this.#addHost(host.name, host)
    if (call.path.vhost === undefined) {
      each('vhosts', (entry, label) => this.#host(entry, label))
      each('users', (entry, label) => this.#user(withHashingAlgorithm(entry, document), label))
      this.#replaceDefaultGuest()
      // The restrictions come first, so that an interrupted import grants no access without them.
      each('topic_permissions', (entry, label) => this.#topicPermissions(entry, label))
      each('permissions', (entry, label) => this.#permissions(entry, label))
    }
    each('exchanges', (entry, label) => this.#exchange(entry, label))
    each('queues', (entry, label) => this.#queue(entry, label))
    each('bindings', (entry) => this.#binding(entry))
    each('policies', (entry, label) => this.#policy(entry, label, false))
    each('parameters', (entry, label) => {
      if (isOperatorPolicy(entry))
        this.#policy(
          { ...fieldsOf(entry['value'], "'value'"), name: entry['name'], vhost: entry['vhost'] },
          label,
          true,
        )
    })
    this.#checkPolicies()

    const ignore = (section: string, effect = '', reason = ''): void => {
      const labels: string[] = []
      each(section, (entry, label) => {
        if (section === 'parameters' && isOperatorPolicy(entry)) return
        labels.push(label)
      })
      if (labels.length > 0)
        this.warnings.push(
          `${section} are not supported, and were ignored${effect}: ${labels.join(', ')}${reason}`,
        )
    }
    ignore('parameters')
    ignore(
      'operator_policies',
      ', as RabbitMQ does',
      `; list them in 'parameters', with the component ${OPERATOR_COMPONENT}`,
    )
    if (call.path.vhost !== undefined && Array.isArray(document['topic_permissions']))
      ignore(
        'topic_permissions',
        ', so their users can use every routing key',
        '; an import into one virtual host sets no permissions; use POST /api/definitions',
      )
  }

  /** Clients may have changed the topology since the check, so this and `bind` look each name up again. */
  declare(track: () => Changed): void {
    const { changes } = this.#call.broker
    for (const [name, { exchanges, queues }] of this.#hosts) {
      if (exchanges.size + queues.size === 0) continue
      const host = stillThere(this.#call.broker.state.hosts, name)
      for (const one of exchanges.values())
        if (!host.exchanges.has(one.name)) changes.declareExchange(host, one, track())
      for (const one of queues.values())
        if (!host.queues.has(one.name)) changes.declareQueue(host, one, undefined, track())
      // A large plan must not stay in memory beside its objects.
      exchanges.clear()
      queues.clear()
    }
  }

  bind(track: () => Changed): void {
    const { changes, state } = this.#call.broker
    for (const [name, { bindings }] of this.#hosts)
      for (const { source, destination, isToQueue, routingKey, args } of bindings.splice(0)) {
        const host = stillThere(state.hosts, name)
        const from = stillThere(host.exchanges, source)
        const to = isToQueue ? stillThere(host.queues, destination) : stillThere(host.exchanges, destination)
        from.kind.checkBinding?.(args, routingKey)
        if (!host.findBinding(from, to, routingKey, args))
          changes.bind(host, from, to, routingKey, args, track())
      }
  }

  putPolicies(track: () => Changed): void {
    const { changes, state } = this.#call.broker
    for (const [host, plan] of this.#hosts) {
      const policies = plan.policies.length > 0 && policiesWith(stillThere(state.hosts, host), plan.policies)
      if (policies) changes.changeAccount({ type: 'put-policies', host, policies }, track())
    }
  }

  #each(section: string, entries: unknown, read: (entry: Fields, label: string) => unknown): void {
    if (!Array.isArray(entries)) throw invalid(`'${section}' must be a list`)
    for (const [index, entry] of entries.entries()) {
      const name: unknown = entry?.name ?? entry?.user ?? entry?.destination
      const label = `${section}[${index}]${typeof name === 'string' ? ` ${toJson(name.slice(0, 255))}` : ''}`
      try {
        if (typeof entry !== 'object' || entry === null || Array.isArray(entry))
          throw unsupported('it is not a JSON object')
        read({ ...entry, ...this.#call.path }, label)
      } catch (error) {
        if (!isFenbuError(error)) throw error
        if (!isUnsupported(error)) throw invalid(`${label}: ${error.message}. Nothing was imported`)
        this.warnings.push(`${label} was ignored: ${error.message}`)
        this.#skipped.add(keyOf(section, this.#call.path.vhost ?? entry?.vhost, name))
      }
    }
  }

  /** Returns the error for an entry that refers to an object which neither exists nor will be created. */
  #missing(kind: string, host: string | undefined, name: string): Error {
    if (this.#skipped.has(keyOf(`${kind}s`, host, name)))
      return unsupported(`its ${kind} '${name}' was ignored`)
    // RabbitMQ has objects that it does not export, such as the exchange `amq.rabbitmq.trace`.
    if (host !== undefined && name.startsWith('amq.'))
      return unsupported(`this broker has no ${kind} '${name}'`)
    return invalid(`${kind} '${name}' does not exist and is not in '${kind}s'`)
  }

  #addHost(name: string, host: VirtualHost): void {
    const defaultQueueType = this.#call.broker.state.accounts.defaultQueueType(name)
    this.#hosts.set(name, {
      name,
      host,
      defaultQueueType,
      exchanges: new Map(),
      queues: new Map(),
      bindings: [],
      policies: [],
    })
  }

  #hostOf(entry: Fields): HostPlan {
    const name = nameIn(entry, 'vhost')
    const plan = this.#hosts.get(name)
    if (plan === undefined) throw this.#missing('vhost', undefined, name)
    return plan
  }

  #checkObjectLimit({ name, host, exchanges, queues, bindings }: HostPlan): void {
    const maxObjects = this.#call.server.maxImportedObjects
    if (host.size + exchanges.size + queues.size + bindings.length > maxObjects)
      throw invalid(
        `vhost '${name}' would exceed ${maxObjects} queues, exchanges and bindings (${settingOf('maxObjects')})`,
      )
  }

  /** Only new objects are counted, so a broker above the limit can repeat an import. */
  #addObjects(count: number): void {
    this.#objects += count
    if (this.#objects > this.#entriesMax)
      throw invalid(
        `the broker would exceed the limit of ${this.#entriesMax} queues, exchanges and bindings; ${RAISE_HEAP}`,
      )
  }

  #host(entry: Fields, label: string): void {
    const host = nameIn(entry, 'name')
    if (this.#hosts.has(host)) this.accounts.push({ type: 'put-host', host })
    else {
      this.accounts.push(...hostChanges(this.#call, host))
      this.#addHost(host, this.#emptyHost)
      this.#addObjects(this.#emptyHost.size)
    }

    const plan = this.#hosts.get(host)!
    const queueType = importedDefaultQueueType(entry) ?? plan.defaultQueueType
    if (queueType === plan.defaultQueueType) return
    if (queueType === 'stream')
      this.warnings.push(`${label}: the default queue type stream was ignored; streams are not supported`)
    else {
      plan.defaultQueueType = queueType
      this.accounts.push({ type: 'put-default-queue-type', host, queueType })
    }
  }

  #user(entry: Fields, label: string): void {
    const { broker } = this.#call
    // RabbitMQ exports an empty hash for a user without a password. An import must not lock an existing user out.
    const hasPassword = [entry['password'], entry['password_hash']].some((value) => (value ?? '') !== '')
    const user = this.#readUser(hasPassword ? entry : { name: entry['name'], tags: entry['tags'] }, label)
    this.#users.add(user.name)
    if (broker.users.isConfigured(user.name)) {
      this.warnings.push(`${label} was ignored: the server's configuration sets this user`)
      return
    }
    this.accounts.push(...userChanges(this.#call, user))
    if (hasPassword) return
    const result = broker.users.has(user.name) ? 'keeps its present one' : 'cannot log in until it gets one'
    this.warnings.push(`${label} has no password or password_hash, and ${result}`)
  }

  /** As in RabbitMQ, the users that a server imports at its start take the place of the default administrator. */
  #replaceDefaultGuest(): void {
    const { name } = INITIAL_USER
    const isReplaced = this.#call instanceof ServerCall && this.#users.size > 0 && !this.#users.has(name)
    this.deletesGuest = isReplaced && this.#call.broker.users.hasGuestLogin()
    if (this.deletesGuest) this.accounts.push({ type: 'delete-user', user: name })
  }

  /** True if the user will exist after the import. */
  #hasUser(name: string): boolean {
    if (this.deletesGuest && name === INITIAL_USER.name) return false
    return this.#users.has(name) || this.#call.broker.users.has(name)
  }

  /** A hash that cannot be used still replaces the present password, which the definitions no longer allow. */
  #readUser(entry: Fields, label: string): StoredUser {
    const { server } = this.#call
    try {
      return readUser(server, entry)
    } catch (error) {
      if (!isUnsupported(error)) throw error
      const user = readUser(server, { name: entry['name'], tags: entry['tags'], password_hash: '' })
      this.warnings.push(
        `${label} cannot log in until it gets a new password, because ${(error as Error).message}`,
      )
      return user
    }
  }

  #permissions(entry: Fields, label: string): void {
    const { users } = this.#call.broker
    const user = nameIn(entry, 'user')
    const host = this.#hostOf(entry).name
    const permissions = importedPermissions(entry, (problem) => this.warnings.push(`${label} ${problem}`))
    if (!this.#hasUser(user)) throw this.#missing('user', undefined, user)
    if (users.hasConfiguredPermissions(user, host) || (users.isConfigured(user) && !users.has(user)))
      this.warnings.push(`${label} was ignored: the server's configuration sets these permissions`)
    else this.accounts.push({ type: 'put-permissions', user, host, permissions })
  }

  #topicPermissions(entry: Fields, label: string): void {
    try {
      const permissions = importedTopicPermissions(entry, (problem) =>
        this.warnings.push(`${label} ${problem}`),
      )
      const { user, host } = permissions
      if (!this.#hosts.has(host)) throw this.#missing('vhost', undefined, host)
      if (!this.#hasUser(user)) throw this.#missing('user', undefined, user)
      this.accounts.push({ type: 'put-topic-permissions', ...permissions })
    } catch (error) {
      // Such an entry restricts nobody, so it is skipped with a warning and does not fail the import.
      throw isFenbuError(error) ? unsupported(error.message) : error
    }
  }

  #exchange(entry: Fields, label: string): void {
    const plan = this.#hostOf(entry)
    const name = shortText(entry, 'name')
    if (VirtualHost.isPredeclared(name)) return
    if (name.startsWith('amq.')) throw unsupported("the prefix 'amq.' is reserved")
    const exchange = importedExchange(entry)
    const present = plan.host.exchanges.get(exchange.name) ?? plan.exchanges.get(exchange.name)
    if (present === undefined) {
      plan.exchanges.set(exchange.name, exchange)
      this.#addObjects(1 + kibibytesOf(exchange.args))
    } else if (present.type !== exchange.type || differs(present, exchange)) this.#kept(label)
    this.#checkObjectLimit(plan)
  }

  #queue(entry: Fields, label: string): void {
    const plan = this.#hostOf(entry)
    const given = importedQueue(entry)
    const queue = entry['type'] === 'classic' ? given : withDefaultQueueType(given, plan.defaultQueueType)
    const present = plan.host.queues.get(queue.name) ?? plan.queues.get(queue.name)
    if (present === undefined) {
      checkNewQueue(queue)
      plan.queues.set(queue.name, queue)
      this.#addObjects(1 + kibibytesOf(queue.args))
    } else if (differs(present, queue) && differs(present, given)) this.#kept(label)
    this.#checkObjectLimit(plan)
  }

  #binding(entry: Fields): void {
    const plan = this.#hostOf(entry)
    const { host } = plan
    if (entry['source'] === '') throw unsupported('the default exchange takes no bindings')
    const source = nameIn(entry, 'source')
    const destination = nameIn(entry, 'destination')
    const isToQueue = choice(entry, 'destination_type', ['queue', 'exchange']) === 'queue'
    const [routingKey, args] = [shortText(entry, 'routing_key', ''), table(entry, 'arguments')]
    const from = host.exchanges.get(source) ?? plan.exchanges.get(source)
    if (from === undefined) throw this.#missing('exchange', plan.name, source)
    const [kind, places] = isToQueue
      ? ['queue', [host.queues, plan.queues]]
      : ['exchange', [host.exchanges, plan.exchanges]]
    if (!places.some((objects) => objects.has(destination))) throw this.#missing(kind, plan.name, destination)
    const type = exchangeTypeOf(from.type, from.args)
    type.checkBinding?.(args, routingKey)

    // An existing binding must not count twice towards the limit, or the same definitions would fail at the next start.
    const presentFrom = host.exchanges.get(source)
    const presentTo = isToQueue ? host.queues.get(destination) : host.exchanges.get(destination)
    if (presentFrom && presentTo && host.findBinding(presentFrom, presentTo, routingKey, args)) return
    plan.bindings.push({ source, destination, isToQueue, routingKey, args })
    this.#checkObjectLimit(plan)
    this.#addObjects(bindingWeight(type, routingKey, args))
  }

  #policy(entry: Fields, label: string, isOperator: boolean): void {
    const { plan, policy } = this.#readPolicy(entry, isOperator)
    plan.policies.push(policy)

    const keys = keysWithoutEffect(policy)
    if (keys.length > 0) this.warnings.push(`${label} has keys that fenbu does not apply: ${toJson(keys)}`)
  }

  /** A policy that would set nothing here is skipped with a warning if it cannot be stored. */
  #readPolicy(entry: Fields, isOperator: boolean): { plan: HostPlan; policy: Policy } {
    try {
      return { plan: this.#hostOf(entry), policy: readPolicy(entry, isOperator) }
    } catch (error) {
      if (!isFenbuError(error) || !hasOnlyKeysWithoutEffect(entry)) throw error
      throw unsupported(
        `${error.message}; fenbu applies none of its keys, but a policy of a lower priority may now match instead`,
      )
    }
  }

  #checkPolicies(): void {
    const plans = [...this.#hosts.values()].filter(({ policies }) => policies.length > 0)
    const isFirstAtStart = this.#call instanceof ServerCall && !this.#call.broker.state.usesPolicies
    const changes = plans.map(({ host, policies }) => ({ host, all: policiesWith(host, policies) ?? [] }))
    if (isFirstAtStart) checkFirstPolicies(changes)
  }

  #kept(label: string): void {
    this.warnings.push(`${label} exists with other properties, which were kept`)
  }
}

function keyOf(section: string, host: unknown, name: unknown): string {
  const isInHost = section === 'queues' || section === 'exchanges'
  return toJson([section, isInHost ? host : null, name])
}

function differs(
  a: QueueDeclaration | ExchangeDeclaration,
  b: QueueDeclaration | ExchangeDeclaration,
): boolean {
  const [first, second] = [a, b].map(({ args }) => new Map([['x-queue-type', 'classic'], ...args]))
  return a.isDurable !== b.isDurable || a.isAutoDelete !== b.isAutoDelete || !isSameValue(first, second)
}

function stillThere<Value>(objects: ReadonlyMap<string, Value>, name: string): Value {
  const value = objects.get(name)
  if (value === undefined)
    throw invalid(`'${name}' was deleted during the import, which is incomplete; import again`)
  return value
}
